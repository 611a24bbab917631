#include "cli/vm/launch_checks.h"

#include "cli/common/vm_command.h"

#include "lib/client/image/image_folder.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/protocol/token/token_claims.h"

#include <errno.h>
#include <stdio.h>

enum {
    SIZE_LEVEL = 7, /* the command level at which all members know VmLaunch's size */
    PAUSE_LEVEL = 7,
    /* For so long, a request that got no answer may be about to be carried out. */
    IN_FLIGHT_S = 600,
};

enum exit_code launch_name_check(const struct cli *cli, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const char *name = option_value(cli, "name");
    const struct digest customer = session_caller(session);
    struct refusal refusal;

    CLI_TRY(vms_ask_about(session, name, false, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        /* An operator sees everybody's. */
        if (strcmp(vm->name, name) == 0 && !vm_is_in(vm, WIRE_VM_DELETED) &&
            view_equal(protobuf_view(vm->customer), digest_view(&customer))) {
            refusal = refusal_make(REFUSAL_ALREADY_EXISTS, "a VM %s", name);
            return report_refusal(cli, "launch the VM", &refusal);
        }
    }
    return EXIT_DONE;
}

enum exit_code launch_size_check(const struct cli *cli, struct client_session *session)
{
    if (!option_is_set(cli, "memory") && !option_is_set(cli, "vcpu")) {
        return EXIT_DONE;
    }
    return session_require_level(
        session, "launch the VM", SIZE_LEVEL, "--memory and --vcpu need",
        "pass them to `tccpctl image seal` instead, or ask the operator to upgrade");
}

enum exit_code launch_pause_check(struct client_session *session, uint32_t max_pause_ms)
{
    return max_pause_ms == 0
               ? EXIT_DONE
               : session_require_level(session, "launch the VM", PAUSE_LEVEL, "--max-pause needs",
                                       "leave it out, or ask the operator to upgrade");
}

enum exit_code launch_tokens_check(const struct cli *cli, const struct health_policy *policy,
                                   const struct image_manifest *image)
{
    if (policy->token_needs && !token_name_is_valid(option_value(cli, "name"))) {
        return report_usage(
            cli, "a VM with tokens needs a name without '@', which a SPIFFE id cannot hold");
    }
    if (health_policy_token_needs(policy, PROPERTY_RUNTIME) && image &&
        digest_is_zero(&image->kernel_profile)) {
        return report(cli, EXIT_FAILED,
                      "seal the image with a kernel profile, or use --tokens startup-integrity",
                      "the VM would get no tokens: runtime-integrity needs a kernel profile, and "
                      "the image has none");
    }
    return EXIT_DONE;
}

/* "DIR/web.launch" becomes "DIR/web.0123456789abcdef.launch". */
static enum exit_code file_retire(const struct cli *cli, const char *record_path,
                                  const char *suffix, const struct launch_record *record)
{
    char path[IMAGE_PATH_SIZE], retired[IMAGE_PATH_SIZE], tail[64];

    CLI_TRY(proof_path(&cli->client, record_path, suffix, sizeof path, path));
    (void)snprintf(tail, sizeof tail, ".%s%s", hex_short(digest_view(&record->vm)).text, suffix);
    CLI_TRY(proof_path(&cli->client, record_path, tail, sizeof retired, retired));
    if (rename(path, retired) == 0) {
        note(cli, "the earlier VM %s is gone or renamed; its file is now %s", record->name,
             retired);
    } else if (errno != ENOENT) {
        return report_errno(cli, "rename", path);
    }
    return EXIT_DONE;
}

enum exit_code launch_record_retire(const struct cli *cli, struct client_session *session,
                                    const char *path)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool is_gone;

    CLI_TRY(launch_record_load(&cli->client, path, &record));
    CLI_TRY(vms_ask_about(session, hex_digest(&record.vm).text, false, &response));
    /* Another customer's VM is not listed, whether it exists or not. `vm apply` need not wait
     * for a request in flight: only one can get the name, and it compares that VM with its file. */
    is_gone =
        (cli->client.subject || record.sealed_at_s + IN_FLIGHT_S < now_s()) &&
        view_equal(bytes_view(&record.cust_sign), private_key_spki(session_identity(session)->key));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (view_equal(protobuf_view(vm->vm), digest_view(&record.vm))) {
            is_gone = vm_is_in(vm, WIRE_VM_DELETED) || strcmp(vm->name, record.name) != 0;
        }
    }
    if (!is_gone) {
        return report(cli, EXIT_FAILED,
                      "--again repeats that launch if it got no answer; a new VM needs another "
                      "--name",
                      "%s was launched from here before: %s exists", record.name, path);
    }
    CLI_TRY(file_retire(cli, path, LAUNCH_PROOF_SUFFIX, &record));
    return file_retire(cli, path, LAUNCH_RECORD_SUFFIX, &record);
}
