/* The certificate of a vTPM's CA, which the coordinator makes and clients check. */
#include "lib/protocol/vm/vtpm.h"

#include "lib/base/text.h"
#include "lib/crypto/x509.h"
#include "lib/perimeter/cluster_trust.h"

/* What tc_sign signs. */
static struct digest ca_statement(const struct digest *vm, struct view spki)
{
    return sha256_list((struct view[]){digest_view(vm), spki}, 2);
}

enum status vtpm_ca_make(enum vtpm_ca_form form, struct view secret, const struct digest *vm,
                         const struct scope *scope, struct view cluster_ca,
                         const struct signer *tc_sign, struct bytes *ret_der)
{
    OWN(writer) struct writer chain = writer_new(CERTIFICATE_SIZE_MAX);
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes signature = {0};
    struct certificate_parts cluster;
    struct digest statement;

    TRY(certificate_open(cluster_ca, (struct view){0}, &cluster));
    TRY(vtpm_ca_key(secret, &key));
    statement = ca_statement(vm, private_key_spki(key));
    TRY(document_signature_make(SIGNED_VTPM_CA, scope, digest_view(&statement), tc_sign,
                                &signature));
    writer_view(&chain, digest_view(vm));
    writer_sized16(&chain, bytes_view(&signature));
    writer_view(&chain, cluster_ca);
    TRY(chain.status);
    return certificate_make_vtpm_ca(form, key, vm, (struct view){chain.data, chain.size},
                                    cluster.not_before_s, cluster.not_after_s, ret_der);
}

enum status vtpm_ca_check(struct view der, const struct bundle_expectation *expectation,
                          struct vtpm_ca *ret_ca, struct cluster_trust *ret_trust,
                          struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct certificate_parts parts = {0};
    const enum status status = certificate_open(der, (struct view){0}, &parts);
    struct reader chain = reader_of(certificate_vtpm_chain(&parts));
    struct digest vm, statement;
    struct view signature;

    reader_copy(&chain, vm.bytes, sizeof vm.bytes);
    signature = reader_sized16(&chain, SIGNATURE_SIZE_MAX);
    if (status != STATUS_OK || chain.bad) {
        return refuse(ret_refusal, REFUSAL_CERTIFICATE_CHAIN,
                      "this is not the CA certificate of a vTPM, or it was changed");
    }
    TRY(cluster_trust_check(reader_rest(&chain), expectation, ret_trust, ret_refusal));
    TRY(public_key_parse(perimeter_key_view(&ret_trust->endorsement.tc_sign), &tc_sign));
    statement = ca_statement(&vm, parts.spki);
    TRY(document_signature_check(
        SIGNED_VTPM_CA, &(struct scope){expectation->perimeter_id, ret_trust->endorsement.epoch},
        digest_view(&statement), signature, tc_sign, ret_refusal));
    *ret_ca = (struct vtpm_ca){vm, parts.spki};
    return STATUS_OK;
}

enum status vtpm_ek_check(const struct vtpm_ca *ca, struct view der, struct view *ret_spki,
                          struct refusal *ret_refusal)
{
    struct certificate_parts parts;

    if (certificate_open(der, ca->spki, &parts) != STATUS_OK ||
        certificate_vtpm_chain(&parts).size > 0) {
        return refuse(ret_refusal, REFUSAL_EK_CHAIN, "it is not an EK certificate of VM %s",
                      hex_short(digest_view(&ca->vm)).text);
    }
    *ret_spki = parts.spki;
    return STATUS_OK;
}
