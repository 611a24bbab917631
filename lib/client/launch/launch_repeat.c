#include "lib/client/launch/launch_repeat.h"

#include "lib/client/base/files.h"
#include "lib/client/launch/launch_share.h"
#include "lib/client/vm/vm_find.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <errno.h>
#include <stdio.h>

/* For so long, a request that got no answer may be about to be carried out. */
enum { IN_FLIGHT_S = 600 };

static void ignored_warn(const struct launch_job *launch, const char *option)
{
    client_alert(launch->client, "setting-ignored",
                 "--again repeats the recorded launch, so --%s is ignored", option);
}

static void differences_warn(const struct launch_job *launch)
{
    const struct vm_launch_request *request = launch->request;
    OWN(wiped_bytes) struct bytes boot_data = {0};
    struct vm_spec recorded = launch->spec;

    /* Boot data that does not open counts as different. The coordinator judges the request. */
    if (launch->recorded.guest) {
        (void)!boot_data_open(secret_view(&launch->key), &launch->record.vm,
                              bytes_view(&launch->recorded.guest->boot_data), &boot_data,
                              &recorded.boot);
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (!(request->named_fields >> (field - vm_fields) & 1)) {
            continue;
        }
        if (field->type == VM_FIELD_POLICY) {
            client_alert(launch->client, "setting-ignored",
                         "--again repeats the recorded policy, so policy options are ignored");
        } else if (!vm_field_equal(field, &request->spec, &recorded)) {
            const bool is_off = field->off_key && !vm_field_is_set(field, &request->spec);

            ignored_warn(launch, is_off ? field->off_key : field->key);
        }
    }
    if (request->location && strcmp(launch->location, launch->recorded.image_location) != 0) {
        ignored_warn(launch, "location");
    }
    if (request->validity_s) {
        ignored_warn(launch, "validity");
    }
}

/* What travels beside the signed request is the caller's to change. The record supplies the rest.
 */
static void unsigned_settings_override(struct launch_job *launch)
{
    const struct vm_spec *given = &launch->request->spec;
    struct vm_machine *machine = &launch->spec.machine;
    const bool is_signed = vm_machine_is_signed(machine);
    const uint32_t rows =
        launch_record_is_complete(&launch->record) ? launch->request->named_fields : UINT32_MAX;

    for (const struct vm_field *field = vm_fields; field->key; field++) {
        const bool is_given = rows >> (field - vm_fields) & 1;

        if (is_given && field->type == VM_FIELD_DISKS) {
            launch->spec.disk_count = given->disk_count;
            memcpy(launch->spec.disks, given->disks, sizeof given->disks);
        } else if (is_given && field->type == VM_FIELD_LABELS) {
            launch->spec.labels = given->labels;
        } else if (is_given && field->option == MACHINE_VTPM && !is_signed) {
            machine->options = given->machine.options & MACHINE_VTPM;
        }
    }
    if (!is_signed) {
        machine->memory_size = given->machine.memory_size ?: machine->memory_size;
        machine->vcpu_count = given->machine.vcpu_count ?: machine->vcpu_count;
    }
}

enum exit_code launch_repeat_load(struct launch_job *launch)
{
    struct launch_record *record = &launch->record;
    struct refusal refusal;

    CLIENT_TRY(launch_record_load(launch->client, launch->record_path, record));
    if (launch_request_parse(bytes_view(&record->request), &launch->recorded, &refusal) !=
            STATUS_OK ||
        vm_spec_of_record(&launch->recorded, bytes_view(&record->unsigned_settings),
                          &launch->spec) != STATUS_OK) {
        return client_fail(launch->client, EXIT_FAILED, "launch a new VM under another --name",
                           "the request in %s is damaged", launch->record_path);
    }
    CLIENT_TRY(client_check(launch->client, "derive the VM's key",
                            vm_key_derive(secret_view(&launch->source->key),
                                          bytes_view(&record->key_salt), &launch->key)));
    CLIENT_TRY(launch_share_check_record(launch));
    launch->has_first_format = !launch->recorded.guest;
    if (!launch_record_is_complete(record)) {
        client_alert(
            launch->client, "record-incomplete",
            "%s is from an earlier release, which did not record --memory, --vcpu, --vtpm and "
            "--leave-out. They apply only if you repeat them",
            launch->record_path);
    }
    unsigned_settings_override(launch);
    differences_warn(launch);
    return EXIT_DONE;
}

/* "DIR/web.launch" becomes "DIR/web.0123456789abcdef.launch". */
static enum exit_code file_retire(const struct client_context *client, const char *record_path,
                                  const char *suffix, const struct launch_record *record)
{
    char path[IMAGE_PATH_SIZE], retired[IMAGE_PATH_SIZE], tail[64];

    CLIENT_TRY(proof_path(client, record_path, suffix, sizeof path, path));
    (void)snprintf(tail, sizeof tail, ".%s%s", hex_short(digest_view(&record->vm)).text, suffix);
    CLIENT_TRY(proof_path(client, record_path, tail, sizeof retired, retired));
    if (rename(path, retired) == 0) {
        client_note(client, "the earlier VM %s is gone or renamed; its file is now %s",
                    record->name, retired);
    } else if (errno != ENOENT) {
        return client_fail_errno(client, "rename", path);
    }
    return EXIT_DONE;
}

enum exit_code launch_record_retire(const struct launch_job *launch, const char *path)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool is_gone;

    CLIENT_TRY(launch_record_load(launch->client, path, &record));
    CLIENT_TRY(vms_ask_about(launch->session, hex_digest(&record.vm).text, false, &response));
    /* Another customer's VM is not listed, whether it exists or not. `vm apply` need not wait
     * for a request in flight: only one can get the name, and it compares that VM with its file. */
    is_gone = (launch->request->is_declared || record.sealed_at_s + IN_FLIGHT_S < now_s()) &&
              view_equal(bytes_view(&record.cust_sign),
                         private_key_spki(session_identity(launch->session)->key));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (view_equal(protobuf_view(vm->vm), digest_view(&record.vm))) {
            is_gone = vm_is_in(vm, WIRE_VM_DELETED) || strcmp(vm->name, record.name) != 0;
        }
    }
    if (!is_gone) {
        return client_fail(
            launch->client, EXIT_FAILED,
            "--again repeats that launch if it got no answer; a new VM needs another "
            "--name",
            "%s was launched from here before: %s exists", record.name, path);
    }
    CLIENT_TRY(file_retire(launch->client, path, LAUNCH_PROOF_SUFFIX, &record));
    return file_retire(launch->client, path, LAUNCH_RECORD_SUFFIX, &record);
}
