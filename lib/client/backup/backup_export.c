/* Exports a VM through its coordinator and its node (backup.h). */
#include "lib/base/descriptor.h"
#include "lib/client/backup/backup_disk.h"
#include "lib/client/backup/vm_extras.h"
#include "lib/client/base/files.h"
#include "lib/client/health/vm_profile.h"
#include "lib/client/image/image_protection.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdlib.h>

static const char what[] = "export the VM";

struct backup_export {
    struct client_session *session;
    struct owned_vm vm;
    const struct export_request *request;
    struct export_lock lock;
    struct backup_sources sources;
    struct vm_spec spec;
    struct bytes boot_data; /* The specification points into it. */
    bool lacks_added_profile;
};

void backup_export_free(struct backup_export *backup)
{
    backup_sources_free(&backup->sources);
    wiped_bytes_cleanup(&backup->boot_data);
    owned_vm_free(&backup->vm);
    fd_close(&backup->lock.fd);
    free(backup);
}

static enum exit_code spec_read(struct backup_export *backup)
{
    const struct client_context *client = session_context(backup->session);
    const struct owned_vm *vm = &backup->vm;
    struct vm_spec *spec = &backup->spec;
    enum profile_trust trust;
    struct refusal refusal;
    enum status status = vm_spec_of_status(&vm->request, &vm->settings, vm->status, spec, &refusal);

    if (status == STATUS_OK) {
        status = owned_vm_open_boot_data(vm, &backup->boot_data, &spec->boot);
    }
    CLIENT_TRY(client_check_either(client, "read the VM's settings", status, &refusal));
    CLIENT_TRY(vm_extras_read(backup->session, vm, spec, NULL));
    /* Members of earlier releases report the policy only with the files. Until then, a copy's
     * launch is checked against a lenient one. */
    if (!vm->has_policy) {
        spec->settings.policy = (struct launch_policy){.may_migrate = true};
    }
    CLIENT_TRY(vm_profile_find(backup->session, what, vm, &spec->kernel_profile, &trust));
    if (trust != PROFILE_AUTHENTIC) {
        backup->lacks_added_profile = true;
        spec->kernel_profile = vm->request.manifest.kernel_profile;
        client_alert(
            client, "no-kernel-profile",
            "the added kernel profile is left out, because the coordinator's release cannot show "
            "that it is an owner's; run `tccpctl vm profile add` after an import");
    }
    return EXIT_DONE;
}

static enum exit_code vm_open_in_turn(struct backup_export *backup)
{
    struct digest id;

    CLIENT_TRY(vm_owner_open(backup->session, backup->request->word, &backup->vm));
    id = backup->vm.id;
    CLIENT_TRY(export_lock_take(backup->session, &id, &backup->lock));
    if (!backup->lock.has_waited) {
        return EXIT_DONE;
    }
    /* Its disks and snapshots may have changed meanwhile. */
    owned_vm_free(&backup->vm);
    backup->vm = (struct owned_vm){0};
    session_begin_anew(backup->session);
    return vm_owner_open_by_id(backup->session, &id, &backup->vm);
}

enum exit_code backup_export_open(struct client_session *session,
                                  const struct export_request *request,
                                  struct backup_export **ret_backup)
{
    OWN(backup_export) struct backup_export *backup = malloc(sizeof *backup);

    if (!backup) {
        return client_fail_status(session_context(session), what, STATUS_NO_MEMORY);
    }
    *backup = (struct backup_export){.session = session, .request = request, .lock.fd = -1};
    CLIENT_TRY(vm_open_in_turn(backup));
    CLIENT_TRY(vm_lasting_check(session_context(session), what, backup->vm.status));
    CLIENT_TRY(backup_sources_open(session, &backup->vm, request, &backup->sources));
    CLIENT_TRY(spec_read(backup));
    *ret_backup = TAKE(backup);
    return EXIT_DONE;
}

const struct vm_spec *backup_export_spec(const struct backup_export *backup)
{
    return &backup->spec;
}

static void losses_warn(const struct backup_export *backup)
{
    const enum vm_path path = backup->request->is_copy ? VM_PATH_COPY : VM_PATH_IMPORT;

    for (size_t i = 0; vm_fields[i].key; i++) {
        const char *loss = vm_field_loss(&vm_fields[i], &backup->spec, path);

        if (loss && !backup->request->copy_sets[i]) {
            /* A nightly export loses nothing yet, but a copy cannot get these later. */
            (path == VM_PATH_COPY ? client_alert : client_warn)(session_context(backup->session),
                                                                "setting-not-carried", "%s", loss);
        }
    }
}

static enum exit_code disks_write(struct backup_export *backup, struct export_copies *copies,
                                  struct image_work *work)
{
    const struct client_context *client = session_context(backup->session);

    CLIENT_TRY(
        backup_sources_fetch(client, &backup->vm, backup->request->image, &backup->sources, work));
    work->description.flags |= backup->lacks_added_profile ? BACKUP_LACKS_KERNEL_PROFILE : 0;
    if (backup->request->must_be_complete &&
        (work->description.flags & BACKUP_LACKS_KERNEL_PROFILE)) {
        return client_fail(client, EXIT_FAILED,
                           "pass --allow-incomplete instead of --complete to do without it",
                           "the backup would lack a kernel profile of the VM");
    }
    CLIENT_TRY(export_copies_begin(backup->session, backup->request->snapshot, copies));
    for (unsigned i = 0; i < copies->count; i++) {
        CLIENT_TRY(export_copy_get(backup->session, copies, &copies->at[i]));
        CLIENT_TRY(backup_seal_disk(client, &backup->sources.at[i], &copies->at[i], work));
    }
    if (!backup->vm.has_policy) {
        backup->spec.settings.policy = copies->at[0].policy;
    }
    return EXIT_DONE;
}

static enum exit_code directory_write(struct backup_export *backup, struct export_copies *copies,
                                      struct backup_result *ret_result)
{
    const struct client_context *client = session_context(backup->session);
    const struct export_request *request = backup->request;
    const struct digest perimeter_id =
        request->perimeter_id ? *request->perimeter_id : session_trust(backup->session)->root.id;
    const struct digest image =
        image_manifest_digest(bytes_view(&backup->vm.request.manifest_bytes));
    OWN(image_work)
    struct image_work work = {.key_file = request->key_file, .wraps_key = request->is_rekey};

    work.manifest = backup->vm.request.manifest;
    work.manifest.second_disk_count = 0;
    work.default_user = default_user_load(client, &image);
    vm_spec_to_image(&backup->spec, &work.manifest);
    CLIENT_TRY(image_work_begin(client, what, request->out, &work));
    image_key_protect(&work.key, image_protection_of_spec(&backup->spec));
    CLIENT_TRY(disks_write(backup, copies, &work));
    CLIENT_TRY(
        image_work_sign(client, &work, session_identity(backup->session)->key, &perimeter_id));
    work.description.time_s = copies->at[0].taken_at_s;
    if (!request->is_rekey) {
        losses_warn(backup);
    }
    return backup_finish(client, &backup->vm, &backup->spec, &work, ret_result);
}

enum exit_code backup_export_write(struct backup_export *backup, struct backup_result *ret_result)
{
    struct export_copies copies = {
        .request = backup->request, .lock = &backup->lock, .count = backup->sources.count};
    enum exit_code exit_code;

    for (unsigned i = 0; i < copies.count; i++) {
        copies.at[i].disk = &backup->sources.at[i].disk;
        copies.at[i].from = backup->request->from;
    }
    exit_code = directory_write(backup, &copies, ret_result);
    export_copies_end(backup->session, &copies);
    fd_close(&backup->lock.fd);
    ret_result->taken_at_s = copies.at[0].taken_at_s;
    return exit_code;
}
