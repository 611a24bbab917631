/* `vm tpm`, and what other commands have to say about a vTPM (docs/guide/vtpm.md). */
#include "cli/common/certificate_files.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/common/vm_command.h"

#include "lib/client/base/files.h"
#include "lib/client/base/remember.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/crypto/x509.h"

static enum exit_code vm_tpm_ca(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(writer) struct writer pem = writer_new((size_t)2 * CERTIFICATE_SIZE_MAX);
    struct view der;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vtpm_ca_get(session, argument_at(cli, 0), &response, &der));
    certificate_write_pem(der, &pem);
    return pem.status == STATUS_OK
               ? output_text(cli, "certificate", (struct view){pem.data, pem.size})
               : report_status(cli, "get the vTPM's CA", pem.status);
}

static enum exit_code certificate_load(const struct cli *cli, const char *path,
                                       struct certificate_list *list)
{
    OWN(bytes) struct bytes content = {0};
    enum status status;

    CLI_TRY(file_load(&cli->client, path, CERTIFICATE_LIST_INPUT_SIZE_MAX, &content));
    status = certificate_list_parse(list, bytes_view(&content));
    if (status != STATUS_OK) {
        return report(cli, EXIT_UNTRUSTED, "", "%s %s", path, certificate_list_error(status));
    }
    /* Another tool could pick the one that was not verified. */
    return list->count == 1
               ? EXIT_DONE
               : report(cli, EXIT_UNTRUSTED, "", "%s has more than one certificate", path);
}

static enum exit_code vm_tpm_verify(struct cli *cli)
{
    static const struct column columns[] = {
        {"VM", "vm", 0}, {"EK", "ek", 0}, {"EPOCH", "epoch", 0}, {NULL, NULL, 0}};
    OWN(certificate_list) struct certificate_list cas = {0};
    OWN(certificate_list) struct certificate_list eks = {0};
    OWN(value) struct value *object = value_object();
    struct trust_anchor anchor;
    struct verified_ek ek;

    CLI_TRY(certificate_load(cli, argument_at(cli, 0), &cas));
    CLI_TRY(certificate_load(cli, argument_at(cli, 1), &eks));
    CLI_TRY(setting_anchor(cli, &anchor));
    CLI_TRY(client_vtpm_verify(&cli->client, &anchor, cas.items[0], eks.items[0], &ek));
    value_set_hex(object, "vm", digest_view(&ek.vm));
    value_set_hex(object, "ek", digest_view(&ek.key_id));
    value_set_number(object, "epoch", ek.epoch);
    return output_object(cli, object, columns);
}

const struct cli_command vm_tpm_commands[] = {
    {"vm", "tpm ca", "NAME|ID", 1, 1, "print the CA certificate of a VM's vTPM",
     "Each vTPM has its own CA, which has signed only its EK certificates. The certificate is "
     "public, and holds all that `vm tpm verify` needs to trace it to the perimeter's id. Get it "
     "again when it expires, and after the perimeter's seed was rotated.\n"
     "Example:\n"
     "  tccpctl vm tpm ca safe >safe-ca.pem",
     NULL, vm_tpm_ca},
    {"vm", "tpm verify", "CA-FILE EK-FILE", 2, 2, "show which VM an EK certificate belongs to",
     "CA-FILE comes from `vm tpm ca`. EK-FILE is the certificate that the guest reads from NV "
     "index 0x1c00002 (RSA) or 0x1c0000a (P-256). Both can be PEM or DER. The command works "
     "offline and needs only the perimeter's id. It exits with status 3 if the verification "
     "fails.\n"
     "A certificate is public, so the guest also has to prove that it has the key, for example "
     "with tpm2_activatecredential.\n"
     "Example:\n"
     "  tccpctl vm tpm verify safe-ca.pem ek.der",
     NULL, vm_tpm_verify},
    {0},
};
