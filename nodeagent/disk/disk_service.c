#include "nodeagent/disk/disk_service.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"
#include "nodeagent/storage/kept_disks.h"

#include <stdlib.h>

#define ACTION(name) TCCP__VM_ACTION__VM_ACTION_##name

enum {
    GATHER_MS = 100, /* stores that answer within it share a message, and a commit */
    NOTES_SIZE_MAX = DISK_NOTE_COUNT_MAX * 128, /* bytes */
};

/* --- checkpoints, which the protocol calls notes --- */

struct notes_message {
    Tccp__DiskNote notes[DISK_NOTE_COUNT_MAX], *list[DISK_NOTE_COUNT_MAX];
    Tccp__DiskState states[DISK_NOTE_COUNT_MAX];
};

static bool is_news(const struct attached_disk *disk)
{
    return disk->noted.writer != 0 &&
           (disk->noted.writer != disk->told.writer || disk->noted.sequence != disk->told.sequence);
}

/* Returns false if there is no room for all of them. */
static bool notes_add(struct disk_set *set, struct notes_message *room, size_t *count)
{
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (!is_news(disk)) {
            continue;
        }
        if (*count == DISK_NOTE_COUNT_MAX) {
            return false;
        }
        disk->told = disk->noted;
        tccp__disk_note__init(&room->notes[*count]);
        room->notes[*count].vm = protobuf_data(digest_view(&disk->id));
        room->notes[*count].state = disk_state_to_message(&disk->told, &room->states[*count]);
        room->list[*count] = &room->notes[*count];
        ++*count;
    }
    return true;
}

static void on_notes_due(void *argument)
{
    struct disk_service *service = argument;
    Tccp__DiskNotes message = TCCP__DISK_NOTES__INIT;
    struct notes_message *room = malloc(sizeof *room);
    struct disk_set *set;
    size_t cursor = 0;

    ASSERT(room);
    service->gathers_notes = false;
    while ((set = table_next(&service->sets, &cursor))) {
        if (record_survives(set->record) && !notes_add(set, room, &message.n_notes)) {
            timer_start(service->notes_timer, 0);
            break;
        }
    }
    message.notes = room->list;
    if (message.n_notes > 0) {
        uplink_send_message(service->config.uplink, TCCP__NODE_MESSAGE_KIND__DISK_NOTES,
                            &message.base, NOTES_SIZE_MAX);
    }
    free(room);
}

static void on_noted(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    struct disk_service *service = disk->set->service;

    disk->asks_state = false;
    if (answer->status != STATUS_OK || answer->state.closed) {
        return;
    }
    disk->noted = answer->state;
    if (is_news(disk) && !service->gathers_notes) {
        service->gathers_notes = true;
        timer_start(service->notes_timer, GATHER_MS);
    }
}

static void notes_ask(struct disk_set *set, bool is_new_connection)
{
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (is_new_connection) {
            disk->told = (struct disk_state){0};
        }
        if (disk->store && !disk->asks_state) {
            disk->asks_state = true;
            disk_client_ask(disk->store, DISK_REQUEST_NOTE, on_noted, disk);
        }
    }
}

void disk_service_checkpoint(struct disk_service *service, bool is_new_connection)
{
    struct disk_set *set;
    size_t cursor = 0;

    while ((set = table_next(&service->sets, &cursor))) {
        if (record_survives(set->record) && !set->is_ephemeral) {
            notes_ask(set, is_new_connection);
        }
    }
}

/* --- commands --- */

/* VM_ACTION_DISK names all of a VM's disks, any other command one. */
static bool task_read(const Tccp__VmCommand *command, struct disk_task *task,
                      struct second_disk_orders *data)
{
    if (!second_disk_orders_of_message(command->second_disks, command->n_second_disks, data)) {
        return false;
    }
    if (command->action == ACTION(DISK) || data->count == 0) {
        task->place.disk = task->vm;
        return disk_order_of_message(command->disk, &task->order);
    }
    task->place.disk = data->at[0].id;
    task->order = data->at[0].order;
    return data->count == 1 && !command->disk && command->action != ACTION(ERASE);
}

static bool grounds_read(const struct disk_service *service, const Tccp__VmCommand *command,
                         struct disposal_grounds *ret_grounds)
{
    const Tccp__DeletedSnapshots *deleted = command->deleted_snapshots;
    struct registrant_identity identity;

    if (uplink_identity(service->config.uplink, &identity) != STATUS_OK ||
        (deleted && deleted->n_numbers > DISK_SNAPSHOT_COUNT_MAX)) {
        return false;
    }
    *ret_grounds = (struct disposal_grounds){.era = era_of(identity.registration_id),
                                             .generation = command->generation,
                                             .is_deleted = command->deleted || command->keep_files,
                                             .keeps_files = command->keep_files,
                                             .keeps_newer = command->keep_newer,
                                             .lists_deleted_snapshots = deleted != NULL,
                                             .complete_from = deleted ? deleted->complete_from : 0};
    for (size_t i = 0; deleted && i < deleted->n_numbers; i++) {
        ret_grounds->deleted_snapshots[ret_grounds->deleted_count++] = deleted->numbers[i];
    }
    return true;
}

/* Starts the jobs that an action stands for. `disk` is NULL unless a VM has the disk here. */
static void jobs_start(struct disk_service *service, Tccp__VmAction action,
                       const struct disk_task *task, struct attached_disk *disk, bool is_unused,
                       const struct image_store *store)
{
    if (action == ACTION(EXPORT)) {
        disk_export_start(service, task, store);
    } else if (action == ACTION(UNEXPORT)) {
        disk_export_remove(service, task, task->number, task->number, NULL, store);
    } else if (action == ACTION(TIDY)) {
        disk_export_remove(service, task, 1, task->number > 0 ? task->number - 1 : 0, &task->order,
                           NULL);
        if (disk) {
            disk_snapshot_drop(disk, task->number);
        }
        disk_task_start(service, DISK_JOB_COLLECT, task);
    } else if (action == ACTION(ERASE)) {
        disk_export_remove(service, task, 1, UINT64_MAX, NULL, NULL);
        if (is_unused) {
            disk_task_start(service, DISK_JOB_ERASE, task);
        }
    } else if (action == ACTION(COPY_TO_POOL) && is_unused) {
        disk_task_start(service, DISK_JOB_POOL_MOVE, task);
    } else if (action == ACTION(SNAPSHOT) && task->number != 0 && disk) {
        disk_snapshot_take(disk, task);
    } else if (action == ACTION(SNAPSHOT) && task->number != 0 && is_unused) {
        disk_task_start(service, DISK_JOB_SNAPSHOT, task);
    }
}

bool disk_service_command(struct disk_service *service, const struct digest *vm,
                          const struct vm_record *record, const Tccp__VmCommand *command)
{
    const bool is_here = record && record->state != RECORD_OVER;
    struct disk_set *set = is_here ? table_find(&service->sets, vm) : NULL;
    struct disk_task task = {.vm = *vm,
                             .generation = command->generation,
                             .number = command->number,
                             .joint_count = command->joint_count};
    const struct digest *id = &task.place.disk;
    struct second_disk_orders data;
    OWN(image_store) struct image_store store = {.url = ""};

    if (!task_read(command, &task, &data) || !grounds_read(service, command, &task.grounds) ||
        (command->store && !image_store_of_message(command->store, &store))) {
        log_event(LOG_WARNING, "command-malformed", "vm=%s", hex_short(digest_view(vm)).text);
        return false;
    }
    if (record && record->generation > command->generation) {
        return false;
    }
    task.place.storage = disk_service_storage(service, task.order.storage);
    task.is_shared = task.order.storage[0] != '\0';
    task.is_thin = command->is_thin && task.place.storage && task.place.storage->driver->open_thin;
    if (command->action == ACTION(DISK)) {
        if (set && record->state != RECORD_ENDING) {
            disk_set_command(set, command->generation, &task.order, &data);
        }
    } else if (command->action == ACTION(LABEL)) {
        disk_labels_store(service->labels, &task, protobuf_view(command->label));
    } else {
        /* A data disk is erased under its own id, without a VM. */
        jobs_start(service, command->action, &task, disk_set_find(set, id),
                   !is_here && !disk_is_held(service, id), command->store ? &store : NULL);
    }
    return command->action == ACTION(ERASE) && is_here;
}

struct disk_jobs *disk_service_jobs(const struct disk_service *service)
{
    return service->jobs;
}

bool disk_service_claim(struct disk_service *service, const struct launch_order *order)
{
    bool are_free = disk_jobs_make_way(service->jobs, &order->header.vm, DISK_JOB_CLAIM);

    for (unsigned i = 0; order->guest && i < order->guest->second_disks.count; i++) {
        are_free &= disk_try_claim(service, &order->guest->second_disks.at[i].id);
    }
    return are_free;
}

/* --- labels --- */

/* Counts the disks of all sets, and lists them unless `ids` is NULL. */
static size_t disks_list(const struct disk_service *service, struct digest *ids)
{
    const struct disk_set *set;
    size_t cursor = 0, count = 0;

    while ((set = table_next(&service->sets, &cursor))) {
        for (const struct attached_disk *disk = &set->boot; disk; disk = disk->next, count++) {
            if (ids) {
                ids[count] = disk->id;
            }
        }
    }
    return count;
}

bool disk_service_search_labels(struct disk_service *service)
{
    struct registrant_identity identity;
    struct digest *in_use;

    if (uplink_identity(service->config.uplink, &identity) != STATUS_OK ||
        era_of(identity.registration_id) == 0) {
        return false;
    }
    in_use = calloc(disks_list(service, NULL) + 1, sizeof *in_use);
    ASSERT(in_use);
    disk_labels_search(service->labels, era_of(identity.registration_id), in_use,
                       disks_list(service, in_use));
    return true;
}

/* --- lifetime --- */

static enum status parts_open(struct disk_service *service)
{
    const struct disk_service_config *config = &service->config;
    const struct disk_labels_config labels = {
        .loop = config->loop,
        .uplink = config->uplink,
        .storages = {config->local_storage, config->shared_storage},
        .on_labels = config->on_labels,
        .argument = config->argument,
    };

    service->jobs = disk_jobs_new(config->loop, config->uplink);
    TRY(timer_new(config->loop, on_notes_due, service, &service->notes_timer));
    TRY(timer_new(config->loop, disk_exports_sweep, service, &service->sweep_timer));
    disk_exports_sweep(service);
    TRY(kept_disks_open(config->loop, config->local_storage, &service->kept_local));
    TRY(kept_disks_open(config->loop, config->shared_storage, &service->kept_shared));
    return disk_labels_open(&labels, &service->labels);
}

enum status disk_service_open(const struct disk_service_config *config,
                              struct disk_service **ret_service)
{
    struct disk_service *service = calloc(1, sizeof *service);
    enum status status;

    if (!service) {
        return STATUS_NO_MEMORY;
    }
    service->config = *config;
    TABLE_INIT(&service->sets, struct disk_set, boot.id);
    TABLE_INIT(&service->pool_moves, struct pool_move, disk);
    status = parts_open(service);
    if (status != STATUS_OK) {
        disk_service_stop(service);
        disk_service_free(service);
        return status;
    }
    *ret_service = service;
    return STATUS_OK;
}

void disk_service_flush(struct disk_service *service)
{
    enum { PATIENCE_MS = 5000 }; /* Storage that hangs must not keep the agent from ending. */

    disk_labels_flush(service->labels, PATIENCE_MS);
}

void disk_service_stop(struct disk_service *service)
{
    if (service) {
        timer_free(TAKE(service->sweep_timer));
        disk_jobs_free(TAKE(service->jobs));
        disk_labels_close(TAKE(service->labels));
        kept_disks_close(TAKE(service->kept_local));
        kept_disks_close(TAKE(service->kept_shared));
    }
}

void disk_service_free(struct disk_service *service)
{
    if (!service) {
        return;
    }
    timer_free(service->notes_timer);
    table_free(&service->sets);
    for (struct pool_move *move; (move = table_first(&service->pool_moves));) {
        free(table_remove(&service->pool_moves, &move->disk));
    }
    table_free(&service->pool_moves);
    free(service);
}
