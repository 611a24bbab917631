/* What owners decide about a lasting disk, first or second. The state has the last word. */
#include "tcd/admin/admin_vms.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk_message.h"
#include "lib/protocol/second_disk.h"

static void refuse_malformed(struct admin_call *call, const char *what)
{
    const struct refusal refusal = refusal_make(REFUSAL_MALFORMED, "%s", what);

    admin_refuse(call, &refusal);
}

/* --- which disk is meant --- */

static bool has_second_disks(struct admin_call *call)
{
    return admin_has_level(call, LEVEL_SECOND_DISKS, "second disks");
}

/* False: the call was answered. */
static bool second_id(struct admin_call *call, ProtobufCBinaryData bytes, struct digest *ret_id)
{
    if (!has_second_disks(call)) {
        return false;
    }
    if (digest_of_view(protobuf_view(bytes), ret_id) != STATUS_OK || digest_is_zero(ret_id)) {
        refuse_malformed(call, "the disk's id");
        return false;
    }
    return true;
}

bool admin_disk_id(struct admin_call *call, ProtobufCBinaryData bytes, struct digest *ret_id)
{
    *ret_id = (struct digest){{0}};
    return bytes.len == 0 || second_id(call, bytes, ret_id);
}

const struct disk *admin_find_disk(struct admin_call *call, ProtobufCBinaryData vm_id,
                                   ProtobufCBinaryData disk_id)
{
    struct digest id;
    const struct vm *vm = admin_disk_id(call, disk_id, &id) ? admin_find_vm(call, vm_id) : NULL;
    const struct disk *disk = vm ? vm_disk_by_id(vm, &id) : NULL;
    struct refusal refusal;

    if (!vm) {
        return NULL;
    }
    if (!disk) {
        refusal = refusal_make(REFUSAL_NOT_FOUND, "the VM has no such disk");
    } else if (disk->second && !second_disk_is_owned_by(disk->second, &call->session->key_id)) {
        refusal = refusal_make(REFUSAL_NOT_AUTHORIZED, "only its owners decide on a disk");
    } else {
        return disk;
    }
    admin_refuse(call, &refusal);
    return NULL;
}

/* --- any disk --- */

/* False: the call was answered. */
static bool size_take(struct admin_call *call, uint64_t size, struct command *command)
{
    if (!disk_size_is_good(size)) {
        refuse_malformed(call, "no disk can have that size");
        return false;
    }
    command->vm.disk_size = size;
    return true;
}

static const struct vm *find_vm(struct admin_call *call, ProtobufCBinaryData vm_id,
                                ProtobufCBinaryData disk_id, struct command *command)
{
    return admin_has_guests(call, "disks that last") &&
                   admin_disk_id(call, disk_id, &command->vm.disk_id)
               ? admin_find_vm(call, vm_id)
               : NULL;
}

void admin_vm_disk_resize(struct admin_call *call)
{
    const Tccp__VmDiskResize *request = call->request->vm_disk_resize;
    struct command command = {.kind = COMMAND_DISK_RESIZED};
    const struct vm *vm = find_vm(call, request->vm, request->disk, &command);

    if (vm && size_take(call, request->size, &command)) {
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_disk_accept(struct admin_call *call)
{
    const Tccp__VmDiskAccept *request = call->request->vm_disk_accept;
    struct command command = {.kind = COMMAND_DISK_ACCEPTED};
    const struct vm *vm = find_vm(call, request->vm, request->disk, &command);

    if (vm && !disk_state_of_message(request->found, &command.vm.found)) {
        refuse_malformed(call, "the state that is to be accepted");
    } else if (vm) {
        admin_change_vm(call, vm, &command);
    }
}

/* --- second disks --- */

/* False: the call was answered. */
static bool box_take(struct admin_call *call, ProtobufCBinaryData box, struct command *command)
{
    if (box.len != DISK_KEY_BOX_SIZE) {
        refuse_malformed(call, "the box of the disk's key");
        return false;
    }
    command->vm.key_box = protobuf_view(box);
    return true;
}

/* The state takes the VM's owners for the disk's: so the deed names just those, the caller first.
 */
static enum status deed_take(const struct admin_session *session, const struct vm *vm,
                             struct view bytes, struct command *command, struct refusal *refusal)
{
    const struct digest *other = digest_equal(&vm->customer, &session->key_id)
                                     ? &vm->guest.traits.second_key
                                     : &vm->customer;
    struct digest owners[GUEST_OWNER_COUNT_MAX] = {0};
    struct disk_deed deed;

    TRY(disk_deed_check(bytes, authority_scope(session->tcd->authority), &deed,
                        &command->vm.disk_id, refusal));
    for (unsigned i = 0; i < deed.owner_count; i++) {
        owners[i] = sha256(deed.owners[i].key);
    }
    if (!digest_equal(&owners[0], &session->key_id) || !digest_equal(&owners[1], other)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the disk's deed is not made by the caller for the VM's owners");
    }
    memcpy(command->vm.disk_name.text, deed.name, strlen(deed.name));
    command->vm.deed = bytes;
    return STATUS_OK;
}

void admin_vm_disk_add(struct admin_call *call)
{
    const Tccp__VmDiskAdd *request = call->request->vm_disk_add;
    const struct vm *vm = has_second_disks(call) ? admin_find_vm(call, request->vm) : NULL;
    struct command command = {.kind = COMMAND_DISK_ADDED};
    struct refusal refusal;
    enum status status;

    if (!vm || !size_take(call, request->size, &command) ||
        !box_take(call, request->key_box, &command)) {
        return;
    }
    status = deed_take(call->session, vm, protobuf_view(request->deed), &command, &refusal);
    if (status == STATUS_OK) {
        admin_change_vm(call, vm, &command);
    } else if (status == STATUS_REFUSED) {
        admin_refuse(call, &refusal);
    } else {
        admin_fail(call, status);
    }
}

void admin_vm_disk_attach(struct admin_call *call)
{
    const Tccp__VmDiskAttach *request = call->request->vm_disk_attach;
    struct command command = {.kind = COMMAND_DISK_ATTACHED};
    const struct vm *vm = second_id(call, request->disk, &command.vm.disk_id)
                              ? admin_find_vm(call, request->vm)
                              : NULL;

    if (vm && box_take(call, request->key_box, &command)) {
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_disk_detach(struct admin_call *call)
{
    const Tccp__VmDiskDetach *request = call->request->vm_disk_detach;
    struct command command = {.kind = COMMAND_DISK_DETACHED};
    const struct vm *vm = second_id(call, request->disk, &command.vm.disk_id)
                              ? admin_find_vm(call, request->vm)
                              : NULL;

    if (vm) {
        admin_change_vm(call, vm, &command);
    }
}

void admin_disk_remove(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_DISK_REMOVED};

    if (second_id(call, call->request->disk_remove->disk, &command.vm.disk_id)) {
        admin_propose(call, &command);
    }
}
