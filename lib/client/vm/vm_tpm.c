#include "lib/client/vm/vm_tpm.h"

#include "lib/client/vm/vm_find.h"

void vm_tpm_warn(const struct client_context *client, enum vtpm_loss loss)
{
    static const struct {
        const char *code, *text;
    } warnings[] = {
        [VTPM_NOT_IN_BACKUP] = {"vtpm-not-in-backup",
                                "the vTPM is NOT in the backup. A LUKS volume that is sealed to it "
                                "opens from the backup only with a passphrase or a recovery key"},
        [VTPM_NOT_IMPORTED] =
            {"vtpm-not-imported",
             "the new VM does NOT have the keys of the original's vTPM. Open sealed "
             "volumes with a passphrase or a recovery key, and seal them again"},
        [VTPM_RESTORED] =
            {"vtpm-restored",
             "the vTPM goes back with the boot disk. Keys that it has stored since "
             "then are lost, even if a data disk needs them, and its counters go back"},
        [VTPM_ACCEPTED] = {"vtpm-accepted",
                           "the vTPM continues from that state too. Keys that are not in it are "
                           "lost, even if a data disk needs them, and its counters can go back"},
        [VTPM_DELETED] =
            {"vtpm-deleted",
             "the vTPM is deleted with the VM. Data disks and backups that are sealed to "
             "it then open only with a passphrase or a recovery key"},
    };

    client_alert(client, warnings[loss].code, "%s", warnings[loss].text);
}

/* Whatever the reason is, a script has to see that the certificate is not trusted. */
static enum exit_code report_untrusted(const struct client_context *client, const char *what,
                                       enum status status, const struct refusal *refusal)
{
    if (status != STATUS_REFUSED) {
        return client_fail_status(client, what, status);
    }
    return client_fail(client, EXIT_UNTRUSTED,
                       "an owner gets a VM's current CA certificate with `tccpctl vm tpm ca NAME`",
                       "cannot %s: %s: %s", what, refusal_name(refusal->code), refusal->detail);
}

static enum exit_code ca_verify(const struct client_context *client,
                                const struct trust_anchor *anchor, struct view der,
                                struct vtpm_ca *ret_ca, struct cluster_trust *ret_trust)
{
    struct bundle_expectation expectation = {.now_s = now_s()};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLIENT_TRY(remember_load(client, anchor, &expectation));
    status = vtpm_ca_check(der, &expectation, ret_ca, ret_trust, &refusal);
    return status == STATUS_OK ? remember(client, &ret_trust->root, &ret_trust->seen)
                               : report_untrusted(client, "trust the vTPM's CA", status, &refusal);
}

enum exit_code client_vtpm_ca_get(struct client_session *session, const char *word,
                                  Tccp__AdminResponse **ret_response, struct view *ret_der)
{
    const struct client_context *client = session_context(session);
    static const char what[] = "get the vTPM's CA";
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    Tccp__VmTpmCaGet get = TCCP__VM_TPM_CA_GET__INIT;
    const Tccp__VmStatus *vm;
    struct cluster_trust trust;
    struct vtpm_ca ca;

    CLIENT_TRY(vm_look_up(session, word, false, &vms, &vm));
    if (!vm->vtpm) {
        return client_fail(client, EXIT_NOT_FOUND, "a VM gets one at its launch, with --vtpm",
                           "cannot %s: %s has no vTPM", what, vm->name);
    }
    get.vm = vm->vm;
    CLIENT_TRY(
        session_ask(session, SESSION_READ, what, ADMIN_REQUEST(vm_tpm_ca_get, &get), ret_response));
    *ret_der = protobuf_view((*ret_response)->vm_tpm_ca->portable_certificate);
    if (ret_der->size == 0) {
        *ret_der = protobuf_view((*ret_response)->vm_tpm_ca->certificate);
        client_warn(client, "vtpm-ca-not-portable",
                    "Go and GnuTLS cannot load this certificate. Get it again when the operator "
                    "has upgraded the members");
    }
    CLIENT_TRY(ca_verify(client, session_anchor(session), *ret_der, &ca, &trust));
    if (!view_equal(digest_view(&ca.vm), protobuf_view(vm->vm))) {
        return client_fail(client, EXIT_UNTRUSTED, "", "cannot %s: the answer is about another VM",
                           what);
    }
    return EXIT_DONE;
}

enum exit_code client_vtpm_verify(const struct client_context *client,
                                  const struct trust_anchor *anchor, struct view ca_der,
                                  struct view ek_der, struct verified_ek *ret_ek)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct cluster_trust trust;
    struct vtpm_ca ca;
    struct view spki;
    enum status status;

    CLIENT_TRY(ca_verify(client, anchor, ca_der, &ca, &trust));
    status = vtpm_ek_check(&ca, ek_der, &spki, &refusal);
    if (status != STATUS_OK) {
        return report_untrusted(client, "trust the EK certificate", status, &refusal);
    }
    *ret_ek = (struct verified_ek){ca.vm, sha256(spki), trust.endorsement.epoch};
    return EXIT_DONE;
}
