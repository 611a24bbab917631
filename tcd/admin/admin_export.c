/* An owner asks for a snapshot's files (docs/guide/backups.md). They never come through here. */
#include "tcd/admin/admin_vms.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/reconcile/disk/export_jobs.h"

static void release(struct admin_call *call, const struct disk *disk, uint64_t number)
{
    Tccp__Done done = TCCP__DONE__INIT;

    export_jobs_release(call->session->admin->reconciler->exports, disk, number,
                        call->request->vm_export->through_store);
    admin_answer(call, &done.base);
}

static void ask(struct admin_call *call, const struct disk *disk, uint64_t number)
{
    Tccp__VmExportStatus message = TCCP__VM_EXPORT_STATUS__INIT;
    OWN(bytes) struct bytes policy = {0};
    struct export_progress progress;
    struct refusal refusal;
    Tccp__DiskState state;
    enum status status =
        export_jobs_poll(call->session->admin->reconciler->exports, disk, number,
                         call->request->vm_export->through_store, &progress, &refusal);

    if (status == STATUS_REFUSED) {
        admin_refuse(call, &refusal);
        return;
    }
    status = launch_policy_build(&disk->vm->policy, &policy);
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    message.folder = protobuf_string(progress.folder);
    message.stored_size = progress.stored_size;
    message.copied_size = progress.copy.copied_size;
    message.copy_size = progress.copy.size;
    message.waits_for = protobuf_string(progress.waits_for);
    message.state = disk_state_to_message(&progress.state, &state);
    message.policy = protobuf_data(bytes_view(&policy));
    admin_answer(call, &message.base);
}

/* Only customers come here, and find only the disks that they own. */
void admin_vm_export(struct admin_call *call)
{
    const Tccp__VmExport *request = call->request->vm_export;
    const struct disk *disk = admin_has_guests(call, "exports")
                                  ? admin_find_disk(call, request->vm, request->disk)
                                  : NULL;

    if (!disk) {
        return;
    }
    if (request->release) {
        release(call, disk, request->number);
    } else if (vm_data_disk_count(disk->vm) > 0 && !request->knows_second_disks) {
        admin_refuse_with(call, REFUSAL_VERSION,
                          "this tccpctl would silently leave out the VM's data disks");
    } else {
        ask(call, disk, request->number);
    }
}
