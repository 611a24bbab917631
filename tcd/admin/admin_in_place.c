/* An owner's requests to restore a backup into the VM's own disks (tcd/core/disk/in_place.h). */
#include "lib/base/message.h"
#include "lib/protocol/disk/backup_layout.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/reconcile/key/key_release.h"

static void ticket_checked(void *argument, enum status status)
{
    Tccp__Done done = TCCP__DONE__INIT;

    if (status == STATUS_OK) {
        admin_answer(argument, &done.base);
    } else {
        admin_refuse_with(argument, REFUSAL_TICKET, "the coordinator cannot open the VM's ticket");
    }
}

static void restore_propose(struct admin_call *call, const struct vm *vm)
{
    const Tccp__VmBackupRestore *request = call->request->vm_backup_restore;
    const Tccp__VmBackupChain *chain = request->chain;
    struct command command = {.kind = COMMAND_IN_PLACE_REQUESTED};
    OWN(bytes) struct bytes packed = {0};

    if (!restored_chain_is_valid(chain) || !typed_is_valid(TYPED_NAME, request->snapshot, NULL) ||
        protobuf_pack(&chain->base, BACKUP_CHAIN_SIZE_MAX, &packed) != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the description of the backup");
        return;
    }
    command.in_place.time_s = chain->time_s;
    command.in_place.chain = bytes_view(&packed);
    command.in_place.disk_count = (unsigned)chain->n_disks;
    for (size_t i = 0; i < chain->n_disks; i++) {
        (void)message_digest(chain->disks[i]->id, &command.in_place.disks[i].id);
        (void)disk_state_of_message(chain->disks[i]->state, &command.in_place.disks[i].state);
    }
    (void)snprintf(command.in_place.snapshot.text, sizeof command.in_place.snapshot.text, "%s",
                   request->snapshot);
    admin_change_vm(call, vm, &command);
}

void admin_vm_backup_restore(struct admin_call *call)
{
    const Tccp__VmBackupRestore *request = call->request->vm_backup_restore;
    const struct admin *admin = call->session->admin;
    const struct disk *disk = admin_has_level(call, LEVEL_IN_PLACE, "restores in place")
                                  ? admin_find_disk(call, request->vm, (ProtobufCBinaryData){0})
                                  : NULL;
    const struct vm *vm = disk ? disk->vm : NULL;
    struct refusal refusal;

    if (!vm) {
        return;
    }
    if (!request->chain && !request->only_check) {
        admin_change_vm(call, vm,
                        &(struct command){.kind = COMMAND_IN_PLACE_ENDED,
                                          .in_place.number = vm->in_place.number});
    } else if ((!vm_has_ended(vm) && !vm->stop_requested &&
                admin_foresee_start(call->session, vm, &refusal) != STATUS_OK) ||
               (request->only_check && in_place_check(admin_registry(admin), vm,
                                                      request->chain ? request->chain->time_s : 0,
                                                      &refusal) != STATUS_OK)) {
        admin_refuse(call, &refusal);
    } else if (request->only_check) {
        key_release_try_ticket(admin->reconciler->keys, vm, ticket_checked, call);
    } else {
        restore_propose(call, vm);
    }
}
