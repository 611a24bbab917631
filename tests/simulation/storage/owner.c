/* The owner of all VMs, who calls the real request handlers as tccpctl would. It picks requests
 * that are likely to be accepted, and does not mind a refusal. */
#include "lib/base/message.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/admin/admin_requests.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tests/simulation/storage/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PAUSE_MAX_MS = 1500, POLL_MS = 500, REQUEST_SIZE = 4096, SNAPSHOT_NAME_COUNT = 3 };

/* Calls the handler admin_NAME with the message as the request's field NAME. */
#define ASK(name, message, on_answer)                                                              \
    ask(admin_##name, (Tccp__AdminRequest){.name = (message)}, (message)->base.descriptor,         \
        on_answer)

typedef void (*answer_handler)(const Tccp__AdminRequest *request,
                               const Tccp__AdminResponse *response);

struct call {
    struct admin_call call; /* first */
    struct admin_session session;
    answer_handler on_answer;
};

/* A job that the owner polls until it has ended. */
struct wait {
    bool is_active;
    unsigned disk, vm;
    uint64_t number;
};

static struct owner {
    uint64_t session, request_number;
    unsigned next_disk, open_count, *weights;
    struct wait export, pool_move, attachment;
    struct {
        bool is_wanted, is_final;
        uint64_t since_ms;
    } listing;
    bool rests;
} owner;

static ProtobufCBinaryData id_field(unsigned disk)
{
    return protobuf_data(digest_view(disk_id(disk)));
}

static ProtobufCBinaryData data_disk_field(const struct disk *disk)
{
    return disk->is_data ? id_field(disk_number(&disk->id)) : (ProtobufCBinaryData){0};
}

static ProtobufCBinaryData vm_field(const struct vm *vm)
{
    return id_field(disk_number(&vm->id));
}

/* --- calls --- */

static void call_end(struct admin_call *ended, Tccp__AdminResponse *response)
{
    struct call *call = (struct call *)ended;

    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        trace("the owner gets %s: %s", response->failure->reason, response->failure->detail);
        /* A recovery or a rollback has forgotten the session. */
        if (strstr(response->failure->reason, "session")) {
            owner.session = 0;
        }
    }
    owner.open_count--;
    if (call->on_answer) {
        call->on_answer(ended->request, response);
    }
    message_cleanup(&ended->request);
    free(call);
}

static void ask(void (*handler)(struct admin_call *call), Tccp__AdminRequest request,
                const ProtobufCMessageDescriptor *kind, answer_handler on_answer)
{
    const struct digest key = fixture_key_id(FIXTURE_ALICE);
    struct call *call = calloc(1, sizeof *call);
    Tccp__RequestId id = TCCP__REQUEST_ID__INIT;
    uint8_t packed[REQUEST_SIZE];

    if (owner.session == 0) {
        owner.session =
            coordinator_commit((struct command){.kind = COMMAND_SESSION_OPENED, .actor = key})->id;
    }
    id.session = owner.session;
    id.number = ++owner.request_number;
    request.id = &id;
    request.base.descriptor = &tccp__admin_request__descriptor;
    for (unsigned i = 0; i < request.base.descriptor->n_fields; i++) {
        if (request.base.descriptor->fields[i].descriptor == kind) {
            request.kind_case = (Tccp__AdminRequest__KindCase)request.base.descriptor->fields[i].id;
        }
    }
    ASSERT(call && tccp__admin_request__get_packed_size(&request) <= sizeof packed);
    call->session = leader_session(coordinator(), CALLER_CUSTOMER, key);
    call->session.answer = call_end;
    call->call.session = &call->session;
    call->call.request =
        tccp__admin_request__unpack(NULL, tccp__admin_request__pack(&request, packed), packed);
    call->on_answer = on_answer;
    owner.open_count++;
    handler(&call->call);
}

static bool has_failed(const Tccp__AdminResponse *response)
{
    return response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE;
}

/* --- choices --- */

static bool is_attached(const struct disk *disk)
{
    return disk->vm != NULL;
}

static bool is_detached(const struct disk *disk)
{
    return !disk->vm;
}

static bool is_at_rest(const struct disk *disk)
{
    return disk->vm && vm_has_ended(disk->vm);
}

static bool is_in_use(const struct disk *disk)
{
    return disk->vm && disk->vm->state != VM_STOPPED;
}

static bool is_stopped_vm(const struct disk *disk)
{
    return !disk->is_data && disk->vm->state == VM_STOPPED;
}

static bool can_be_detached(const struct disk *disk)
{
    return disk->is_data && disk->vm && disk->vm->state == VM_STOPPED;
}

static bool has_snapshots(const struct disk *disk)
{
    return disk->vm && disk->snapshots.count > 0;
}

static bool is_to_restore(const struct disk *disk)
{
    return disk->vm && disk->snapshots.restore != 0;
}

static bool was_refused(const struct disk *disk)
{
    return disk->vm && disk->found.closed;
}

/* Returns NULL if no disk fits. */
static const struct disk *disk_pick(bool (*fits)(const struct disk *disk))
{
    const struct disk *choices[DISK_COUNT];
    unsigned count = 0;

    for (unsigned i = 0; i < DISK_COUNT; i++) {
        const struct disk *disk = recorded_disk(i);

        if (disk && !disk_is_deleted(disk) && fits(disk)) {
            choices[count++] = disk;
        }
    }
    return count > 0 ? choices[draw(count)] : NULL;
}

static const struct vm_snapshot *snapshot_pick(const struct disk *disk)
{
    return &disk->snapshots.items[draw(disk->snapshots.count)];
}

/* --- VMs and disks --- */

static void vm_start_ask(const struct disk *disk)
{
    Tccp__VmStart request = TCCP__VM_START__INIT;

    request.vm = vm_field(disk->vm);
    ASK(vm_start, &request, NULL);
}

static void vm_stop_ask(const struct disk *disk)
{
    Tccp__VmStop request = TCCP__VM_STOP__INIT;

    request.vm = vm_field(disk->vm);
    ASK(vm_stop, &request, NULL);
}

static void vm_delete_ask(const struct disk *disk)
{
    Tccp__VmDelete request = TCCP__VM_DELETE__INIT;

    request.vm = vm_field(disk->vm);
    request.keep_files = disk->state.writer != 0 && chance(50);
    ASK(vm_delete, &request, NULL);
}

/* The handler would want a signed key grant, so this commits the command itself. */
static void disk_add(const struct disk *boot)
{
    const struct vm *vm = boot->vm;

    if (owner.next_disk < DISK_COUNT) {
        struct command command =
            fixture_disk_command(coordinator()->core, COMMAND_DISK_ADDED, disk_number(&vm->id),
                                 node_number(vm->owner.node), owner.next_disk++);

        (void)coordinator_commit(command);
    }
}

static void disk_detach_ask(const struct disk *disk)
{
    Tccp__VmDiskDetach request = TCCP__VM_DISK_DETACH__INIT;

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    ASK(vm_disk_detach, &request, NULL);
}

static void disk_remove_ask(const struct disk *disk)
{
    Tccp__DiskRemove request = TCCP__DISK_REMOVE__INIT;

    request.disk = data_disk_field(disk);
    request.keep_files = disk->state.writer != 0 && chance(50);
    ASK(disk_remove, &request, NULL);
}

static void disk_accept_ask(const struct disk *disk)
{
    Tccp__VmDiskAccept request = TCCP__VM_DISK_ACCEPT__INIT;
    Tccp__DiskState room;

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    request.found = disk_state_to_message(&disk->found, &room);
    ASK(vm_disk_accept, &request, NULL);
}

static void on_move_answered(UNUSED const Tccp__AdminRequest *request,
                             const Tccp__AdminResponse *response)
{
    owner.attachment.is_active = !has_failed(response) && chance(70);
}

static void disk_move_ask(const struct disk *disk)
{
    const struct disk *boot = disk_pick(is_stopped_vm);
    Tccp__VmDiskMove request = TCCP__VM_DISK_MOVE__INIT;

    if (boot) {
        owner.attachment = (struct wait){false, disk_number(&disk->id), disk_number(&boot->id), 0};
        request.vm = vm_field(boot->vm);
        request.disk = data_disk_field(disk);
        ASK(vm_disk_move, &request, on_move_answered);
    }
}

/* Guests are not played with hot plugging, so a disk goes only to a stopped VM. */
static void attachment_poll(void)
{
    static const uint8_t key_box[CORE_KEY_BOX_SIZE] = {1};
    const struct disk *disk = recorded_disk(owner.attachment.disk);
    Tccp__VmDiskAttach request = TCCP__VM_DISK_ATTACH__INIT;

    owner.attachment.is_active = disk && disk->destination != 0;
    if (!owner.attachment.is_active && is_stopped_vm(recorded_disk(owner.attachment.vm))) {
        request.vm = id_field(owner.attachment.vm);
        request.disk = id_field(owner.attachment.disk);
        request.key_box = protobuf_data(VIEW_OF_ARRAY(key_box));
        ASK(vm_disk_attach, &request, NULL);
    }
}

/* --- snapshots --- */

static void snapshot_create_ask(const struct disk *disk)
{
    Tccp__VmSnapshotCreate request = TCCP__VM_SNAPSHOT_CREATE__INIT;
    char name[] = {(char)('a' + draw(SNAPSHOT_NAME_COUNT)), '\0'};

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    request.name = name;
    ASK(vm_snapshot_create, &request, NULL);
}

static void snapshot_delete_ask(const struct disk *disk)
{
    Tccp__VmSnapshotDelete request = TCCP__VM_SNAPSHOT_DELETE__INIT;

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    request.name = protobuf_string(snapshot_pick(disk)->name.text);
    ASK(vm_snapshot_delete, &request, NULL);
}

static void snapshot_restore_ask(const struct disk *disk)
{
    Tccp__VmSnapshotRestore request = TCCP__VM_SNAPSHOT_RESTORE__INIT;

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    request.name = protobuf_string(snapshot_pick(disk)->name.text);
    ASK(vm_snapshot_restore, &request, NULL);
}

static void restore_cancel_ask(const struct disk *disk)
{
    Tccp__VmRestoreCancel request = TCCP__VM_RESTORE_CANCEL__INIT;

    request.vm = vm_field(disk->vm);
    request.disk = data_disk_field(disk);
    ASK(vm_restore_cancel, &request, NULL);
}

/* --- exports, backups and the pool --- */

static void export_ask(bool releases, answer_handler on_answer)
{
    Tccp__VmExport request = TCCP__VM_EXPORT__INIT;

    request.vm = id_field(owner.export.vm);
    if (owner.export.disk != owner.export.vm) {
        request.disk = id_field(owner.export.disk);
    }
    request.number = owner.export.number;
    request.knows_second_disks = request.through_store = true;
    request.release = releases;
    ASK(vm_export, &request, on_answer);
}

static void on_export_answered(UNUSED const Tccp__AdminRequest *request,
                               const Tccp__AdminResponse *response)
{
    const struct wait *export = &owner.export;

    if (has_failed(response)) {
        owner.export.is_active = false;
    } else if (response->vm_export->stored_size > 0) {
        oracle_exported(
            export->disk, export->number,
            bucket_find(image_store_export_path(disk_id(export->disk), export->number).text));
        owner.export.is_active = false;
        export_ask(true, NULL);
    }
}

static void export_begin(const struct disk *disk)
{
    owner.export = (struct wait){true, disk_number(&disk->id), disk_number(&disk->vm->id),
                                 snapshot_pick(disk)->number};
}

static void backup_create_ask(const struct disk *disk)
{
    const struct digest key = fixture_key_id(FIXTURE_ALICE);
    Tccp__VmBackupSchedule schedule = TCCP__VM_BACKUP_SCHEDULE__INIT;
    Tccp__VmBackupCreate request = TCCP__VM_BACKUP_CREATE__INIT;
    Tccp__VmBackupPlan plan = TCCP__VM_BACKUP_PLAN__INIT;

    request.vm = schedule.vm = vm_field(disk->vm);
    if (disk->vm->backups.plan.keep == 0) {
        plan.interval_s = chance(30) ? BACKUP_INTERVAL_MIN_S : 0;
        plan.keep = 1;
        plan.full_every = 2;
        plan.place = protobuf_data(digest_view(&key));
        schedule.plan = &plan;
        ASK(vm_backup_schedule, &schedule, NULL);
    }
    ASK(vm_backup_create, &request, NULL);
}

static void on_pool_move_answered(UNUSED const Tccp__AdminRequest *request,
                                  const Tccp__AdminResponse *response)
{
    if (has_failed(response) || response->done->disk_in_place) {
        owner.pool_move.is_active = false;
    }
}

static void pool_move_poll(void)
{
    Tccp__VmPoolMove request = TCCP__VM_POOL_MOVE__INIT;

    request.vm = id_field(owner.pool_move.vm);
    ASK(vm_pool_move, &request, on_pool_move_answered);
}

static void pool_move_begin(const struct disk *disk)
{
    owner.pool_move = (struct wait){.is_active = true, .vm = disk_number(&disk->id)};
}

/* --- listings and rescues --- */

static void on_piece(const Tccp__AdminRequest *request, const Tccp__AdminResponse *response)
{
    struct stamp stamp;
    struct digest disk;

    if (!has_failed(response) && response->disk_copy_piece->data.len >= sizeof stamp &&
        message_digest(request->disk_copy_read->disk, &disk)) {
        memcpy(&stamp, response->disk_copy_piece->data.data, sizeof stamp);
        oracle_rescued(disk_number(&disk), stamp);
    }
}

static void on_listed(UNUSED const Tccp__AdminRequest *request, const Tccp__AdminResponse *response)
{
    const Tccp__DiskCopiesReply *reply = has_failed(response) ? NULL : response->disk_copies;
    Tccp__DiskCopyRead read = TCCP__DISK_COPY_READ__INIT;

    /* A directory that was slow rests for a while, and counts as unavailable meanwhile. */
    if (!reply || reply->is_pending || (reply->is_incomplete && owner.listing.is_final)) {
        return;
    }
    owner.listing.is_wanted = false;
    oracle_listed(reply, owner.listing.is_final);
    if (reply->n_copies > 0) {
        const Tccp__StoredCopy *copy = reply->copies[draw((unsigned)reply->n_copies)]->stored;

        read.disk = copy->disk;
        read.copy = copy->id;
        ASK(disk_copy_read, &read, on_piece);
    }
}

static void listing_poll(void)
{
    Tccp__DiskCopiesList request = TCCP__DISK_COPIES_LIST__INIT;

    request.max_age_ms = now_ms() - owner.listing.since_ms;
    ASK(disk_copies_list, &request, on_listed);
}

static void listing_begin(UNUSED const struct disk *disk)
{
    owner.listing.is_wanted = true;
    owner.listing.since_ms = now_ms();
}

void owner_audit(void)
{
    listing_begin(NULL);
    owner.listing.is_final = true;
}

/* --- the owner's day --- */

static const struct action {
    bool (*fits)(const struct disk *disk);
    void (*begin)(const struct disk *disk);
    unsigned weight, percent_of_seeds;
} actions[] = {
    {is_at_rest, vm_start_ask, 10, 100},          {is_in_use, vm_stop_ask, 14, 100},
    {is_stopped_vm, vm_delete_ask, 2, 25},        {is_stopped_vm, disk_add, 1, 50},
    {can_be_detached, disk_detach_ask, 10, 70},   {is_detached, disk_move_ask, 14, 100},
    {is_detached, disk_remove_ask, 2, 40},        {was_refused, disk_accept_ask, 10, 70},
    {is_attached, snapshot_create_ask, 10, 60},   {has_snapshots, snapshot_delete_ask, 5, 70},
    {has_snapshots, snapshot_restore_ask, 8, 60}, {is_to_restore, restore_cancel_ask, 6, 60},
    {has_snapshots, export_begin, 3, 40},         {is_attached, backup_create_ask, 4, 35},
    {is_stopped_vm, pool_move_begin, 1, 30},      {is_attached, listing_begin, 2, 30},
};

static void act(UNUSED void *argument)
{
    const struct action *action = &actions[draw_weighted(owner.weights, ARRAY_SIZE(actions))];
    const struct disk *disk = disk_pick(action->fits);

    if (owner.rests) {
        return;
    }
    if (disk && !coordinator()->follows) {
        action->begin(disk);
    }
    later(draw(disk ? PAUSE_MAX_MS : POLL_MS), act, NULL);
}

static void on_poll_due(UNUSED void *argument)
{
    later(POLL_MS, on_poll_due, NULL);
    if (coordinator()->follows) {
        return;
    }
    if (owner.attachment.is_active) {
        attachment_poll();
    }
    if (owner.export.is_active) {
        export_ask(false, on_export_answered);
    }
    if (owner.pool_move.is_active) {
        pool_move_poll();
    }
    if (owner.listing.is_wanted) {
        listing_poll();
    }
}

void owner_begin(void)
{
    owner = (struct owner){.next_disk = VM_COUNT,
                           .weights = scheduler_allocate(ARRAY_SIZE(actions) * sizeof(unsigned))};
    for (size_t i = 0; i < ARRAY_SIZE(actions); i++) {
        owner.weights[i] = chance(actions[i].percent_of_seeds) ? actions[i].weight : 0;
    }
    /* The first disks get data early, so that there is something to lose. */
    for (unsigned vm = 0; vm < 2; vm++) {
        disk_add(recorded_disk(vm));
        vm_start_ask(recorded_disk(vm));
    }
    later(POLL_MS, on_poll_due, NULL);
    later(PAUSE_MAX_MS, act, NULL);
}

void owner_rest(void)
{
    owner.rests = true;
}

const char *owner_awaits(void)
{
    if (owner.export.is_active) {
        return "an export";
    }
    if (owner.pool_move.is_active) {
        return "a move into the pool";
    }
    if (owner.listing.is_wanted) {
        return "a listing";
    }
    return owner.open_count > 0 ? "a request" : NULL;
}
