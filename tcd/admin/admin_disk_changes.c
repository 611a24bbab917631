/* What owners decide about a lasting disk, first or second. The state has the last word. */
#include "tcd/admin/admin_vms.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/pool_moves.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/reconcile/disk/blank_disks.h"
#include "tcd/reconcile/disk/disk_commands.h"
#include "tcd/reconcile/disk/pool_move_jobs.h"

/* --- which disk is meant --- */

static bool has_second_disks(struct admin_call *call)
{
    return admin_has_level(call, LEVEL_SECOND_DISKS, "data disks");
}

/* False: the call was answered. */
static bool second_id(struct admin_call *call, ProtobufCBinaryData bytes, struct digest *ret_id)
{
    if (!has_second_disks(call)) {
        return false;
    }
    if (digest_of_view(protobuf_view(bytes), ret_id) != STATUS_OK || digest_is_zero(ret_id)) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the disk's id");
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
    } else if (!disk_is_owned_by(disk, &call->session->key_id)) {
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
        admin_refuse_with(call, REFUSAL_MALFORMED, "no disk can have that size");
        return false;
    }
    command->vm.disk_size = size;
    return true;
}

static const struct vm *find_vm(struct admin_call *call, ProtobufCBinaryData vm_id,
                                ProtobufCBinaryData disk_id, struct command *command)
{
    return admin_has_guests(call, "persistent disks") &&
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
        admin_refuse_with(call, REFUSAL_MALFORMED, "the state that is to be accepted");
    } else if (vm) {
        admin_change_vm(call, vm, &command);
    }
}

/* --- second disks --- */

/* False: the call was answered. */
static bool box_take(struct admin_call *call, ProtobufCBinaryData box, struct command *command)
{
    if (box.len != DISK_KEY_BOX_SIZE) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the disk's wrapped key");
        return false;
    }
    command->vm.key_box = protobuf_view(box);
    return true;
}

/* The state takes the VM's owners for the disk's: so the deed names just those, the caller first.
 */
static enum status deed_check(const struct admin_session *session, const struct digest *customer,
                              const struct digest *second_key, struct view bytes,
                              struct digest *ret_id, struct core_name *ret_name,
                              struct refusal *refusal)
{
    const struct digest *other = digest_equal(customer, &session->key_id) ? second_key : customer;
    struct digest owners[GUEST_OWNER_COUNT_MAX] = {0};
    struct disk_deed deed;

    TRY(disk_deed_check(bytes, authority_scope(session->admin->keyring->authority), &deed, ret_id,
                        refusal));
    if (deed.needs_share && registry_level(admin_registry(session->admin)) < LEVEL_FIFTH_FORMAT) {
        return refuse(refusal, REFUSAL_LEVEL, "a disk for VMs with a key share");
    }
    for (unsigned i = 0; i < deed.owner_count; i++) {
        owners[i] = sha256(deed.owners[i].key);
    }
    if (!digest_equal(&owners[0], &session->key_id) || !digest_equal(&owners[1], other)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the caller did not sign the disk's key grant for the VM's owners");
    }
    memcpy(ret_name->text, deed.name, strlen(deed.name) + 1);
    return STATUS_OK;
}

static enum status launch_disk_take(const struct admin_session *session,
                                    const struct image_manifest *manifest,
                                    const Tccp__LaunchDisk *message, struct command *launch,
                                    struct refusal *ret_refusal)
{
    const struct guest_traits *traits = &launch->launch_authorized.guest.traits;
    struct new_disk disk = {.deed = protobuf_view(message->deed),
                            .key_box = protobuf_view(message->key_box),
                            .origin = protobuf_view(message->origin)};
    const struct image_disk *named;

    TRY(deed_check(session, &launch->launch_authorized.customer, &traits->second_key, disk.deed,
                   &disk.id, &disk.name, ret_refusal));
    named = image_manifest_disk(manifest, disk.name.text);
    if (!named || launch->launch_authorized.disk_count == manifest->second_disk_count) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the disk %s is not one of the image's",
                      disk.name.text);
    }
    if (!traits->disk_lasts) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "an ephemeral VM cannot have data disks");
    }
    if (disk.key_box.size != DISK_KEY_BOX_SIZE || disk.origin.size == 0 ||
        disk.origin.size > DISK_ORIGIN_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the wrapped keys of the disk %s",
                      disk.name.text);
    }
    disk.size = named->size;
    launch->launch_authorized.disks[launch->launch_authorized.disk_count++] = disk;
    return STATUS_OK;
}

enum status admin_launch_disks(const struct admin_call *call, const struct image_manifest *manifest,
                               struct command *launch, struct refusal *ret_refusal)
{
    const Tccp__VmLaunch *request = call->request->vm_launch;
    const uint32_t level = registry_level(admin_registry(call->session->admin));
    struct guest_launch *guest = &launch->launch_authorized.guest;

    /* Older members and nodes cannot read such a manifest, whatever disks the VM is to have. */
    guest->traits.image_has_disks = manifest->second_disk_count > 0;
    if (guest->traits.image_has_disks && level < LEVEL_DISK_BACKUPS) {
        return refuse(ret_refusal, REFUSAL_LEVEL,
                      "data disks in backups need command level %d, and the perimeter is at %u",
                      LEVEL_DISK_BACKUPS, level);
    }
    if (guest->traits.image_has_disks && !guest_launch_is_present(guest)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the image has data disks, and the request is for VM format 1");
    }
    for (size_t i = 0; i < request->n_second_disks; i++) {
        TRY(launch_disk_take(call->session, manifest, request->second_disks[i], launch,
                             ret_refusal));
    }
    return STATUS_OK;
}

/* The deed names only the caller, and the disk's list gives the VM's owners their roles. */
static enum status listed_deed_check(const struct admin_session *session, const struct vm *vm,
                                     struct command *command, struct refusal *refusal)
{
    const struct owner_table of_vm = disk_owner_table(&vm->disk);
    struct owner_list owners;
    struct disk_deed deed;

    if (command->vm.owner_list.size == 0) {
        return refuse(refusal, REFUSAL_VERSION,
                      "the VM's owners have changed, which this tccpctl does not know");
    }
    TRY(deed_check(session, &session->key_id, &(struct digest){{0}}, command->vm.deed,
                   &command->vm.disk_id, &command->vm.disk_name, refusal));
    TRY(disk_deed_parse(command->vm.deed, &deed));
    owners = owner_list_of_deed(&command->vm.disk_id, &deed);
    TRY(owner_list_verify(command->vm.owner_list, &owners,
                          &registry_perimeter(admin_registry(session->admin))->id, &owners,
                          refusal));
    return owner_table_same_roles(&owners.table, &of_vm) && owners.table.number == 1
               ? STATUS_OK
               : refuse(refusal, REFUSAL_OWNERS_OUTDATED, "the disk's owners are not the VM's");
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
    command.vm.deed = protobuf_view(request->deed);
    command.vm.owner_list = protobuf_view(request->owner_list);
    status =
        vm->disk.owners.table.size > 0
            ? listed_deed_check(call->session, vm, &command, &refusal)
            : deed_check(call->session, &vm->customer, &vm->guest.traits.second_key,
                         command.vm.deed, &command.vm.disk_id, &command.vm.disk_name, &refusal);
    if (status == STATUS_OK && vm->disk.owners.table.size == 0 && request->owner_list.len > 0) {
        admin_refuse_with(call, REFUSAL_OWNERS_OUTDATED, "the VM has no owner list");
    } else if (status == STATUS_OK) {
        admin_change_vm(call, vm, &command);
    } else {
        admin_refuse_or_fail(call, status, &refusal);
    }
}

void admin_vm_disk_attach(struct admin_call *call)
{
    const Tccp__VmDiskAttach *request = call->request->vm_disk_attach;
    struct command command = {.kind = COMMAND_DISK_ATTACHED};
    const struct vm *vm = second_id(call, request->disk, &command.vm.disk_id)
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    const struct disk *disk =
        vm ? registry_second_disk(admin_registry(call->session->admin), &command.vm.disk_id) : NULL;
    struct refusal refusal;

    if (disk && disk->origin.size > 0 && !request->knows_origins &&
        disk_is_owned_by(disk, &call->session->key_id)) {
        admin_refuse_with(call, REFUSAL_VERSION,
                          "this tccpctl does not know disks that come from backups");
    } else if (disk && disk_is_owned_by(disk, &call->session->key_id) &&
               blank_disks_check(call->session->admin->reconciler->listings,
                                 admin_registry(call->session->admin), disk,
                                 &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
    } else if (vm && box_take(call, request->key_box, &command)) {
        command.vm.accepts_rollback =
            request->accept_rollback && registry_is_strict(admin_registry(call->session->admin));
        admin_change_vm(call, vm, &command);
    }
}

/* Answers a request that needs no command, or needs it only later. */
static bool move_is_answered(struct admin_call *call, const struct disk *disk, const struct vm *vm)
{
    const struct disk_leftover *stale = leftover_on(disk, vm->disk.node);
    const struct registry *registry = admin_registry(call->session->admin);
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal;

    if (blank_disks_check(call->session->admin->reconciler->listings, registry, disk, &refusal) !=
        STATUS_OK) {
        admin_refuse(call, &refusal);
        return true;
    }
    done.disk_in_place = disks_lie_together(disk, &vm->disk);
    if (done.disk_in_place || (stale && disk->destination == stale->node)) {
        admin_answer(call, &done.base);
        return true;
    }
    if (stale && leftover_eraser(registry, disk, stale)) {
        admin_refuse_with(call, REFUSAL_NOT_READY, "the VM's node is erasing a stale copy of it");
        return true;
    }
    return false;
}

void admin_vm_disk_move(struct admin_call *call)
{
    const Tccp__VmDiskMove *request = call->request->vm_disk_move;
    struct command command = {.kind = COMMAND_DISK_MOVE_REQUESTED};
    const struct vm *vm = admin_has_level(call, LEVEL_DISK_MOVES, "moves of detached disks") &&
                                  second_id(call, request->disk, &command.vm.disk_id)
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    const struct disk *disk =
        registry_second_disk(admin_registry(call->session->admin), &command.vm.disk_id);

    if (vm && !(disk && disk_is_owned_by(disk, &call->session->key_id) &&
                move_is_answered(call, disk, vm))) {
        admin_change_vm(call, vm, &command);
    }
}

static void pool_move_advance(struct admin_call *call, const struct vm *vm)
{
    const struct admin *admin = call->session->admin;
    const struct pool_move_progress progress = pool_move_jobs_ask(admin->reconciler->context, vm);
    struct command command = {.kind = COMMAND_DISKS_MOVED_TO_POOL,
                              .vm.move_number = pool_move_number(admin_registry(admin), vm)};
    Tccp__Done done = TCCP__DONE__INIT;

    if (progress.outcome == JOB_FAILED) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "%s", progress.detail);
    } else if (progress.outcome == JOB_DONE) {
        admin_change_vm(call, vm, &command);
    } else {
        done.copied_size = progress.copy.copied_size;
        done.copy_size = progress.copy.size;
        admin_answer(call, &done.base);
    }
}

void admin_vm_pool_move(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct disk *disk =
        admin_has_level(call, LEVEL_POOL_MOVES, "moves into a Ceph pool")
            ? admin_find_disk(call, call->request->vm_pool_move->vm, (ProtobufCBinaryData){0})
            : NULL;
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal;
    const char *obstacle;

    if (!disk) {
        return;
    }
    if (disk->storage[0]) {
        /* Without these, a recovery that forgets the move would look for the local files. */
        disk_commands_send_labels(
            admin->reconciler->context, disk->vm,
            disk_find_node(admin_registry(admin), disk, disk->vm->owner.node, disk_is_in_reach));
        done.disk_in_place = true;
        admin_answer(call, &done.base);
        return;
    }
    /* Empty images in the pool would take the place of files that a recovery has yet to find. */
    if (vm_disk_lasts(disk->vm) &&
        blank_disks_check_vm(admin->reconciler->listings, admin_registry(admin), disk->vm,
                             &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    obstacle = vm_disk_lasts(disk->vm) ? pool_move_obstacle(admin_registry(admin), disk->vm)
                                       : "its disk is ephemeral";
    if (obstacle) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE, "%s", obstacle);
    } else {
        pool_move_advance(call, disk->vm);
    }
}

void admin_vm_disk_detach(struct admin_call *call)
{
    const Tccp__VmDiskDetach *request = call->request->vm_disk_detach;
    struct command command = {.kind = COMMAND_DISK_DETACHED};
    const struct vm *vm = second_id(call, request->disk, &command.vm.disk_id)
                              ? admin_find_vm(call, request->vm)
                              : NULL;
    const struct disk *disk = vm ? vm_disk_by_id(vm, &command.vm.disk_id) : NULL;

    if (!vm) {
        return;
    }
    if (request->grace_ms > DETACH_GRACE_MAX_MS) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a guest has at most 5m to release a disk");
        return;
    }
    /* In all other cases DISK_DETACHED either succeeds at once, or says to stop the VM. */
    if (disk && vm->state == VM_RUNNING && !disk->is_opening && request->grace_ms > 0 &&
        registry_level(admin_registry(call->session->admin)) >= LEVEL_LIVE_DETACH) {
        command.kind = COMMAND_DETACH_REQUESTED;
        command.vm.grace_ms = request->grace_ms;
    }
    admin_change_vm(call, vm, &command);
}

void admin_disk_remove(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_DISK_REMOVED,
                              .vm.keeps_files = call->request->disk_remove->keep_files};

    if (second_id(call, call->request->disk_remove->disk, &command.vm.disk_id)) {
        admin_propose(call, &command);
    }
}
