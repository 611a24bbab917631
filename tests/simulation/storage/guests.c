/*
 * The guests, which stand in for nodeagent/vm/, QEMU, the launcher and the disk engine. Their
 * records are the real ones (vm_record.h), and real disk sets tell the disk service which disks are
 * held. A guest writes a stamp into each of its disks' files.
 */
#include "lib/base/message.h"
#include "lib/daemon/worker.h"
#include "lib/protocol/disk/disk_keys.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "nodeagent/disk/disk_internal.h"
#include "tests/simulation/storage/world.h"

#include <stdio.h>
#include <string.h>

enum { PREPARE_MS = 60000 }; /* The launcher waits this long for the first grant. */

struct guest_disk {
    unsigned number;
    struct disk_order order;
    struct disk_place place;
    struct disk_handle files;
    struct stamp stamp;
    uint64_t snapshot; /* the last one that it was asked for */
    struct disk_state cut;
};

struct guest {
    struct agent *agent;
    bool exists, is_opening;
    struct vm_record record;
    struct disk_set *set;
    uint64_t ordered_ms, order_generation, grant_generation;
    unsigned disk_count;
    struct guest_disk disks[DISK_SLOT_COUNT];
    atomic_bool is_cancelled;

    /* The outcome of opening the disks. */
    enum status status;
    struct refusal refusal;
    const struct guest_disk *refused;
};

static struct guest guests[NODE_COUNT][VM_COUNT];

void guests_begin(void)
{
    memset(guests, 0, sizeof guests);
}

static struct guest *guest_find(const struct agent *agent, const struct digest *vm)
{
    const unsigned number = disk_number(vm);

    return number < VM_COUNT && guests[agent->node][number].exists ? &guests[agent->node][number]
                                                                   : NULL;
}

const struct vm_record *guests_record(const struct agent *agent, const struct digest *vm)
{
    const struct guest *guest = guest_find(agent, vm);

    return guest ? &guest->record : NULL;
}

/* --- reports --- */

static void report_plainly(const struct agent *agent, const struct digest *vm, uint64_t generation,
                           Tccp__VmEvent event)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.event = event;
    uplink_report(&agent->uplink, vm, generation, &report);
}

static void report_with_states(const struct guest *guest, uint64_t generation, Tccp__VmEvent event)
{
    const bool has_ended = event != EVENT(DISK_OPENED);
    const struct disk_state boot = stamp_state(guest->disks[0].stamp, has_ended);
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    struct disk_states_room room = {0};
    struct disk_state found;

    report.event = event;
    report.detail = protobuf_string(guest->record.detail);
    if (!has_ended || guest->record.is_whole) {
        for (unsigned i = 1; i < guest->disk_count; i++) {
            room.data.at[room.data.count++] = (struct second_disk_state){
                guest->disks[i].place.disk, stamp_state(guest->disks[i].stamp, has_ended)};
        }
        report.disk = disk_state_to_message(&boot, &room.boot);
        report.second_disks = second_disk_states_to_message(&room.data, &room.data_message);
        report.n_second_disks = room.data.count;
    }
    if (guest->refused && generation == guest->record.generation) {
        found = stamp_state(guest->refused->stamp, true);
        report.found = disk_state_to_message(&found, &room.found);
        if (guest->refused != guest->disks) {
            report.disk_id = protobuf_data(digest_view(&guest->refused->place.disk));
        }
    }
    uplink_report(&guest->agent->uplink, &guest->record.vm, generation, &report);
}

static void report_end(const struct guest *guest, uint64_t generation)
{
    const enum record_outcome outcome = guest->record.outcome;

    if (outcome == RECORD_DESTROYED) {
        report_plainly(guest->agent, &guest->record.vm, generation, EVENT(DESTROYED));
    } else {
        report_with_states(guest, generation,
                           outcome == RECORD_ENDED ? EVENT(ENDED) : EVENT(FAILED));
    }
}

static void report_status(const struct guest *guest)
{
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;
    struct disk_status_room room;

    status.vm = protobuf_data(digest_view(&guest->record.vm));
    status.generation = guest->record.generation;
    status.disk_size = guest->disks[0].order.size;
    status.second_disks = room.list;
    for (unsigned i = 1; i < guest->disk_count; i++) {
        Tccp__SecondDiskStatus *item = room.list[status.n_second_disks++] = &room.messages[i - 1];

        tccp__second_disk_status__init(item);
        item->id = protobuf_data(digest_view(&guest->disks[i].place.disk));
        item->size = guest->disks[i].order.size;
    }
    uplink_send_message(&guest->agent->uplink, MESSAGE(GUEST_STATUS), &status.base,
                        UPLINK_REPORT_SIZE_MAX);
}

static void report_progress(const struct guest *guest)
{
    const struct vm_record *record = &guest->record;

    if (record->state == RECORD_PREPARED && !record->is_whole && guest->order_generation == 0) {
        report_with_states(guest, record->generation, EVENT(DISK_OPENED));
    } else if (record->state == RECORD_RUNNING) {
        uplink_send(&guest->agent->uplink, MESSAGE(LAUNCHED),
                    (struct view){(const uint8_t *)record, sizeof *record});
        report_plainly(guest->agent, &record->vm, record->granted_generation, EVENT(RESUMED));
        report_status(guest);
    }
}

void guests_report_all(struct agent *agent)
{
    for (struct guest *guest = guests[agent->node]; guest < guests[agent->node] + VM_COUNT;
         guest++) {
        if (guest->exists && guest->record.state != RECORD_OVER) {
            report_progress(guest);
        } else if (guest->exists && guest->record.outcome != RECORD_NO_OUTCOME) {
            report_end(guest, guest->record.generation);
        }
    }
}

/* --- the end --- */

/* A failure is only logged, as in the agent. */
static void keys_write(const struct guest *guest, const struct guest_disk *disk,
                       struct disk_state written)
{
    struct disk_keys keys = {.vm = guest->record.vm,
                             .disk = disk->place.disk,
                             .writer = written.writer,
                             .sequence = written.sequence,
                             .request = launch_request()};

    if (disk != guest->disks) {
        (void)snprintf(keys.name, sizeof keys.name, "disk-%u", disk->number);
    }
    disk_labels_store_keys(guest->agent->disks->labels, &disk->place, &keys);
}

static void files_close(struct guest *guest)
{
    for (unsigned i = 0; i < guest->disk_count; i++) {
        disk_handle_close(&guest->disks[i].files);
    }
}

static void guest_forget(struct guest *guest)
{
    files_close(guest);
    disk_set_free(TAKE(guest->set));
    guest->exists = false;
}

static void end_complete(struct guest *guest)
{
    files_close(guest);
    (void)record_move(&guest->record, RECORD_GONE);
    if (guest->record.outcome == RECORD_NO_OUTCOME) {
        return;
    }
    for (unsigned i = 0; guest->record.is_whole && i < guest->disk_count; i++) {
        keys_write(guest, &guest->disks[i], stamp_state(guest->disks[i].stamp, true));
    }
    report_end(guest, guest->record.generation);
}

static void guest_end(struct guest *guest, enum record_outcome outcome, const char *why)
{
    if (record_end(&guest->record, outcome, "%s", why)) {
        trace("VM %u ends on node %u: %s", guest->disks[0].number, guest->agent->node, why);
        atomic_store(&guest->is_cancelled, true);
        if (!guest->is_opening) {
            end_complete(guest);
        }
    }
}

void guests_destroy(struct agent *agent, const struct digest *vm)
{
    guest_end(guest_find(agent, vm), RECORD_NO_OUTCOME, "its files are to be erased");
}

/* --- the start --- */

static unsigned drive_of(const struct guest *guest, const struct guest_disk *disk)
{
    return disk->order.storage[0] ? POOL : guest->agent->node;
}

static enum status disk_open(struct guest *guest, struct guest_disk *disk)
{
    const struct storage_driver *driver = disk_driver(&disk->place);
    struct disk_copying copying = {.is_cancelled = &guest->is_cancelled};
    enum refusal_code verdict;

    if (disk->order.restore != 0) {
        oracle_restoring(drive_of(guest, disk), disk->number, disk->order.restore);
        TRY(driver->restore(&disk->place, disk->order.restore, &copying, &guest->refusal));
        tally(TALLY_RESTORE);
    }
    TRY(driver->open(&disk->place, 0,
                     disk->order.state.sequence == 0 ? DISK_FILES_ANY : DISK_FILES_EXISTING,
                     &disk->files, &guest->refusal));
    if (!stamp_read(&disk->files, &disk->stamp)) {
        return refuse(&guest->refusal, REFUSAL_DISK_CHANGED, "its files do not belong together");
    }
    verdict = stamp_judge(disk->stamp, &disk->order.state);
    if (verdict != REFUSAL_NONE) {
        guest->refused = disk;
        return refuse(&guest->refusal, verdict, "disk %u is not the recorded one", disk->number);
    }
    return STATUS_OK;
}

static void open_work(void *argument)
{
    struct guest *guest = argument;

    guest->status = STATUS_OK;
    for (unsigned i = 0; guest->status == STATUS_OK && i < guest->disk_count; i++) {
        guest->status = disk_open(guest, &guest->disks[i]);
    }
}

static void open_done(void *argument)
{
    struct guest *guest = argument;

    guest->is_opening = false;
    if (guest->agent->uplink.is_closing) {
        return;
    }
    if (guest->record.state == RECORD_ENDING) {
        end_complete(guest);
    } else if (guest->status != STATUS_OK) {
        guest_end(guest, RECORD_FAILED, failure_words(guest->status, &guest->refusal).text);
    } else {
        (void)record_move(&guest->record, RECORD_KEYED);
        (void)record_move(&guest->record, RECORD_FETCHED);
        (void)record_move(&guest->record, RECORD_STARTED);
        (void)record_move(&guest->record, RECORD_ATTACHED);
        report_progress(guest);
    }
}

static void disks_hold(struct guest *guest)
{
    guest->set =
        disk_set_new(guest->agent->disks, &(struct disk_set_config){.record = &guest->record});
    for (unsigned i = 1; i < guest->disk_count; i++) {
        (void)disk_set_append(guest->set, &guest->disks[i].place.disk);
    }
}

static void disk_add(struct guest *guest, const struct digest *id, const struct disk_order *order)
{
    struct guest_disk *disk = &guest->disks[guest->disk_count++];

    *disk = (struct guest_disk){.number = disk_number(id), .order = *order};
    disk->place = (struct disk_place){.storage = drive_storage(drive_of(guest, disk)), .disk = *id};
}

static bool disks_claim(struct agent *agent, const struct start_order *order)
{
    static struct ordered_guest ordered;

    ordered.second_disks = order->data;
    return disk_service_claim(agent->disks,
                              &(struct launch_order){.header.vm = order->vm, .guest = &ordered});
}

static void guest_start(struct agent *agent, const struct start_order *order)
{
    struct guest *guest = &guests[agent->node][disk_number(&order->vm)];

    guest_forget(guest);
    *guest =
        (struct guest){.agent = agent,
                       .exists = true,
                       .is_opening = true,
                       .ordered_ms = now_ms(),
                       .record = record_new(&order->vm, order->generation, agent->registration)};
    disk_add(guest, &order->vm, &order->boot);
    for (unsigned i = 0; i < order->data.count; i++) {
        disk_add(guest, &order->data.at[i].id, &order->data.at[i].order);
    }
    disks_hold(guest);
    if (worker_submit(agent->worker, open_work, open_done, guest) != STATUS_OK) {
        violation("node %u has too many jobs", agent->node);
    }
}

void guests_order(struct agent *agent, const struct start_order *order)
{
    struct guest *guest = guest_find(agent, &order->vm);
    const enum order_answer answer =
        record_take_order(guests_record(agent, &order->vm), order->purpose, order->generation);

    if (answer == ORDER_BEGIN && disks_claim(agent, order)) {
        guest_start(agent, order);
    } else if (!guest && answer == ORDER_MISSING) {
        report_plainly(agent, &order->vm, order->generation, EVENT(FAILED));
    } else if (guest && answer == ORDER_TAKE) {
        guest->record.generation = order->generation;
        guest->record.registration = agent->registration;
        report_progress(guest);
    } else if (guest && answer == ORDER_REPORT) {
        report_end(guest, order->generation);
    } else if (guest && answer == ORDER_REPLACE) {
        guest_end(guest, RECORD_NO_OUTCOME, "a newer generation is ordered");
    }
}

/* --- under a grant --- */

static void guest_run(struct guest *guest)
{
    const bool is_first_run = !guest->record.is_whole;

    if (guest->grant_generation < guest->record.generation ||
        guest->order_generation < guest->grant_generation ||
        !record_move(&guest->record, RECORD_GRANTED)) {
        return;
    }
    (void)record_move(&guest->record, RECORD_RESUMED);
    guest->record.generation = guest->record.granted_generation = guest->grant_generation;
    for (unsigned i = 0; is_first_run && i < guest->disk_count; i++) {
        struct guest_disk *disk = &guest->disks[i];

        oracle_opened(disk->number, disk->stamp);
        disk->stamp.writer = disk->order.state.writer;
        stamp_write(&disk->files, disk->stamp);
    }
    report_progress(guest);
}

void guests_grant(struct agent *agent, struct view payload)
{
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    OWN(message) Tccp__RunGrant *grant = NULL;
    struct guest *guest;
    struct digest vm;

    if (signed_message_parse(SIGNED_RUN_GRANT, payload, &message, NULL) == STATUS_OK) {
        grant = tccp__run_grant__unpack(NULL, message.document.size, message.document.data);
    }
    if (!grant || !message_digest(grant->vm, &vm)) {
        violation("node %u gets a malformed grant", agent->node);
        return;
    }
    guest = guest_find(agent, &vm);
    if (!guest) {
        report_plainly(agent, &vm, grant->generation, EVENT(FAILED));
    } else if (record_take_grant(&guest->record, grant->generation) == GRANT_REPORT) {
        report_end(guest, grant->generation);
    } else if (grant->generation >= guest->record.generation) {
        guest->grant_generation = grant->generation;
        guest_run(guest);
    }
}

static void disk_write(const struct guest *guest, struct guest_disk *disk)
{
    Tccp__DiskNotes notes = TCCP__DISK_NOTES__INIT;
    Tccp__DiskNote note = TCCP__DISK_NOTE__INIT, *list = &note;
    struct disk_state written;
    Tccp__DiskState room;

    disk->stamp.version = oracle_write(disk->number, disk->stamp);
    stamp_write(&disk->files, disk->stamp);
    written = stamp_state(disk->stamp, false);
    note.vm = protobuf_data(digest_view(&disk->place.disk));
    note.state = disk_state_to_message(&written, &room);
    notes.notes = &list;
    notes.n_notes = 1;
    if (chance(50)) {
        uplink_send_message(&guest->agent->uplink, MESSAGE(DISK_NOTES), &notes.base,
                            UPLINK_REPORT_SIZE_MAX);
    }
}

void guests_tick(struct agent *agent)
{
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        struct guest *guest = &guests[agent->node][vm];

        if (guest->exists && !guest->record.is_whole && now_ms() > guest->ordered_ms + PREPARE_MS) {
            guest_end(guest, RECORD_FAILED, "no grant has come");
        }
        if (!guest->exists || guest->record.state != RECORD_RUNNING) {
            continue;
        }
        for (unsigned i = 0; i < guest->disk_count; i++) {
            struct guest_disk *disk = &guest->disks[i];

            if (drive_state(drive_of(guest, disk)) == DRIVE_IS_HEALTHY &&
                chance(disk->stamp.version == 0 ? 90 : 25)) {
                disk_write(guest, disk);
            }
        }
    }
}

/* --- commands --- */

static void disks_update(struct guest *guest, const Tccp__VmCommand *command)
{
    static struct second_disk_orders data;
    const bool is_news = command->generation > guest->order_generation;
    bool are_same =
        disk_order_of_message(command->disk, &guest->disks[0].order) &&
        second_disk_orders_of_message(command->second_disks, command->n_second_disks, &data) &&
        data.count + 1 == guest->disk_count;

    for (unsigned i = 0; are_same && i < data.count; i++) {
        are_same = digest_equal(&data.at[i].id, &guest->disks[i + 1].place.disk);
        guest->disks[i + 1].order = data.at[i].order;
    }
    if (!are_same) {
        guest_end(guest, RECORD_FAILED, "it has other disks than the coordinator says");
        return;
    }
    guest->order_generation = command->generation;
    for (unsigned i = 0; is_news && i < guest->disk_count; i++) {
        keys_write(guest, &guest->disks[i], guest->disks[i].order.state);
    }
    guest_run(guest);
}

/* The engine's copy takes no time here. */
static void snapshot_take(const struct guest *guest, struct guest_disk *disk, uint64_t number)
{
    OWN(disk_handle) struct disk_handle files = {0};
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    struct refusal refusal;
    Tccp__DiskState room;

    if (number > disk->snapshot) {
        disk->snapshot = number;
        disk->cut.closed = false;
        if (disk_driver(&disk->place)
                ->open(&disk->place, number, DISK_FILES_NEW, &files, &refusal) == STATUS_OK) {
            stamp_write(&files, disk->stamp);
            disk->cut = stamp_state(disk->stamp, true);
        }
    }
    report.event = disk->cut.closed ? EVENT(SNAPSHOT_TAKEN) : EVENT(SNAPSHOT_FAILED);
    report.number = disk->snapshot;
    report.disk = disk->cut.closed ? disk_state_to_message(&disk->cut, &room) : NULL;
    if (disk != guest->disks) {
        report.disk_id = protobuf_data(digest_view(&disk->place.disk));
    }
    uplink_report(&guest->agent->uplink, &guest->record.vm, guest->record.generation, &report);
}

static void snapshot_command(struct guest *guest, const Tccp__VmCommand *command)
{
    const ProtobufCBinaryData id =
        command->n_second_disks > 0 ? command->second_disks[0]->id : command->vm;

    for (unsigned i = 0; i < guest->disk_count; i++) {
        if (view_equal(protobuf_view(id), digest_view(&guest->disks[i].place.disk))) {
            snapshot_take(guest, &guest->disks[i], command->number);
        }
    }
}

static void end_command(struct agent *agent, const struct digest *vm,
                        const Tccp__VmCommand *command)
{
    const bool destroys = command->action == ACTION(DESTROY);
    struct guest *guest = guest_find(agent, vm);

    if (!guest) {
        report_plainly(agent, vm, command->generation, destroys ? EVENT(DESTROYED) : EVENT(ENDED));
    } else if (record_take_command(&guest->record, command->generation) == COMMAND_END) {
        guest->record.generation = command->generation;
        guest_end(guest, destroys ? RECORD_DESTROYED : RECORD_ENDED, "as asked");
    } else if (record_take_command(&guest->record, command->generation) == COMMAND_REPORT) {
        report_with_states(guest, command->generation, destroys ? EVENT(DESTROYED) : EVENT(ENDED));
    }
}

bool guests_command(struct agent *agent, const struct digest *vm, const Tccp__VmCommand *command)
{
    struct guest *guest = guest_find(agent, vm);
    const bool is_current = guest && guest->record.generation <= command->generation;
    const bool runs = is_current && guest->record.state == RECORD_RUNNING;

    if (command->action == ACTION(STOP) || command->action == ACTION(DESTROY)) {
        end_command(agent, vm, command);
    } else if (command->action == ACTION(DISK)) {
        if (runs || (is_current && guest->record.state == RECORD_PREPARED)) {
            disks_update(guest, command);
        }
    } else if (command->action == ACTION(SNAPSHOT) && runs &&
               guest->record.generation == command->generation) {
        snapshot_command(guest, command);
    } else {
        return command->action == ACTION(EXPECT);
    }
    return true;
}

/* --- agents and registrations that come and go --- */

void guests_abandon(struct agent *agent, bool loses_power)
{
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        struct guest *guest = &guests[agent->node][vm];

        disk_set_free(TAKE(guest->set));
        if (loses_power || !record_survives(&guest->record)) {
            guest_forget(guest);
        }
    }
}

static void guest_freeze(struct guest *guest)
{
    const uint64_t granted_generation = guest->record.granted_generation;

    guest->record = record_adopted(&guest->disks[0].place.disk, granted_generation);
    guest->record.granted_generation = granted_generation;
    guest->order_generation = guest->grant_generation = 0;
}

void guests_adopt(struct agent *agent)
{
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        if (guests[agent->node][vm].exists) {
            guest_freeze(&guests[agent->node][vm]);
            disks_hold(&guests[agent->node][vm]);
        }
    }
}

void guests_registered(struct agent *agent)
{
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        struct guest *guest = &guests[agent->node][vm];

        if (!guest->exists || guest->record.state == RECORD_OVER) {
            guest_forget(guest);
        } else if (record_survives(&guest->record)) {
            guest_freeze(guest);
        } else {
            guest_end(guest, RECORD_NO_OUTCOME, "its registration was lost");
        }
    }
}
