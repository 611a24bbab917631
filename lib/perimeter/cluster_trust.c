#include "lib/perimeter/cluster_trust.h"

#include "lib/base/message.h"
#include "lib/crypto/x509.h"

enum status bundle_read(struct view bytes, Tccp__PerimeterBundle **ret_message,
                        struct refusal *ret_refusal)
{
    if (bytes.size > BUNDLE_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "a bundle of %zu bytes", bytes.size);
    }
    *ret_message = (Tccp__PerimeterBundle *)protobuf_unpack(&tccp__perimeter_bundle__descriptor,
                                                            bytes, BUNDLE_SIZE_MAX);
    return *ret_message ? STATUS_OK
                        : refuse(ret_refusal, REFUSAL_MALFORMED, "not a perimeter bundle");
}

enum status bundle_root_check(const Tccp__PerimeterBundle *message,
                              const struct bundle_expectation *expectation,
                              struct perimeter_root *ret_root, struct refusal *ret_refusal)
{
    TRY(root_parse(protobuf_view(message->root), ret_root, ret_refusal));
    if (!digest_equal(&ret_root->id, &expectation->perimeter_id)) {
        char shown[PERIMETER_ID_TEXT_SIZE], pinned[PERIMETER_ID_TEXT_SIZE];

        perimeter_id_print(&ret_root->id, shown);
        perimeter_id_print(&expectation->perimeter_id, pinned);
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "%s is shown; %s is pinned", shown,
                      pinned);
    }
    if (message->n_successions > SUCCESSION_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "%zu successions", message->n_successions);
    }
    for (size_t i = 0; i < message->n_successions; i++) {
        TRY(root_apply_succession(ret_root, message->successions[i], ret_refusal));
    }
    TRY(root_check_pin(ret_root, &expectation->memory.pinned, "the pinned", ret_refusal));
    return root_check_pin(ret_root, &expectation->memory.chain, "the remembered", ret_refusal);
}

static enum status trust_read(const Tccp__PerimeterBundle *message,
                              const struct certificate_authority *authority,
                              const struct bundle_expectation *expectation,
                              struct cluster_trust *ret_trust, struct refusal *ret_refusal)
{
    TRY(bundle_root_check(message, expectation, &ret_trust->root, ret_refusal));
    if (!message->endorsement) {
        return refuse(ret_refusal, REFUSAL_ENDORSEMENT_MISSING, "the CA certificate holds none");
    }
    TRY(endorsement_check(message->endorsement, &ret_trust->root, expectation->now_s,
                          &ret_trust->endorsement, ret_refusal));
    ret_trust->seen = (struct perimeter_memory){
        .succession = ret_trust->root.succession,
        .epoch = ret_trust->endorsement.epoch,
        .chain = root_pin(&ret_trust->root),
    };
    TRY(perimeter_memory_check(&expectation->memory, &ret_trust->seen, ret_refusal));
    if (!view_equal((struct view){authority->spki, authority->spki_size},
                    perimeter_key_view(&ret_trust->endorsement.tc_sign))) {
        return refuse(ret_refusal, REFUSAL_CERTIFICATE_CHAIN,
                      "the CA certificate's key is not the endorsed one");
    }
    return STATUS_OK;
}

enum status cluster_trust_check(struct view ca_certificate,
                                const struct bundle_expectation *expectation,
                                struct cluster_trust *ret_trust, struct refusal *ret_refusal)
{
    struct certificate_authority authority;
    struct cluster_trust trust = {.seen = {0}};
    OWN(message) Tccp__PerimeterBundle *message = NULL;

    TRY(certificate_check_authority(ca_certificate, expectation->now_s, &authority, ret_refusal));
    TRY(bundle_read(authority.bundle, &message, ret_refusal));
    TRY(trust_read(message, &authority, expectation, &trust, ret_refusal));
    *ret_trust = trust;
    return STATUS_OK;
}

enum status cluster_trust_extension(const Tccp__PerimeterBundle *bundle,
                                    struct bytes *ret_extension)
{
    Tccp__PerimeterBundle message = *bundle;

    message.manifest = NULL;
    return protobuf_pack(&message.base, CERTIFICATE_BUNDLE_SIZE_MAX, ret_extension);
}
