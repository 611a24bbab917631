/* A VM's persistent disks from the order to their stores, in reports, at a migration, and at the
 * VM's end. */
#include "nodeagent/disk/disk_set.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/vm/vtpm.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* A fence ends QEMU and its store together, and the launcher's word says more than ours. */
enum { STORE_GONE_MS = 250 };

/* --- all sets of the node --- */

const struct storage *disk_service_storage(const struct disk_service *service, const char *name)
{
    const struct disk_service_config *config = &service->config;

    if (!name[0]) {
        return config->local_storage;
    }
    return strcmp(name, config->storage_name) == 0 ? config->shared_storage : NULL;
}

bool disk_is_held(const struct disk_service *service, const struct digest *id)
{
    struct disk_set *set;
    size_t cursor = 0;

    while ((set = table_next(&service->sets, &cursor))) {
        if (set->record->state != RECORD_OVER && disk_set_find(set, id)) {
            return true;
        }
    }
    return false;
}

bool disk_try_claim(struct disk_service *service, const struct digest *id)
{
    return service->jobs && !disk_is_held(service, id) &&
           disk_jobs_make_way(service->jobs, id, DISK_JOB_CLAIM);
}

/* --- the list --- */

static void disk_init(struct attached_disk *disk, struct disk_set *set, const struct digest *id)
{
    *disk = (struct attached_disk){.set = set, .id = *id, .files = IMAGE_SET_NONE};
    ASSERT(timer_new(set->service->config.loop, disk_on_timer, disk, &disk->timer) == STATUS_OK);
}

struct disk_set *disk_set_new(struct disk_service *service, const struct disk_set_config *config)
{
    struct disk_set *set = calloc(1, sizeof *set);

    ASSERT(set);
    set->service = service;
    set->config = *config;
    set->record = config->record;
    disk_init(&set->boot, set, &set->record->vm);
    table_insert(&service->sets, set);
    return set;
}

struct attached_disk *disk_set_find(struct disk_set *set, const struct digest *id)
{
    struct attached_disk *disk = set ? &set->boot : NULL;

    while (disk && !digest_equal(&disk->id, id)) {
        disk = disk->next;
    }
    return disk;
}

struct attached_disk *disk_set_append(struct disk_set *set, const struct digest *id)
{
    struct attached_disk *last = &set->boot;

    while (last->next) {
        last = last->next;
    }
    last->next = malloc(sizeof *last->next);
    ASSERT(last->next);
    disk_init(last->next, set, id);
    return last->next;
}

/* Keeps what is reported at the end. */
static void disk_empty(struct attached_disk *disk)
{
    disk_client_close(TAKE(disk->store));
    secret_free(&disk->key);
    disk_origin_free(&disk->origin);
    image_set_close(&disk->files);
    disk_snapshot_free(disk);
    timer_free(TAKE(disk->timer));
}

void disk_forget(struct attached_disk *disk)
{
    struct attached_disk *before = &disk->set->boot;

    while (before->next != disk) {
        before = before->next;
    }
    before->next = disk->next;
    disk_empty(disk);
    free(disk);
}

void disk_log(const struct attached_disk *disk, enum log_level level, const char *event,
              const char *detail)
{
    log_event(level, event, "vm=%s%s%s detail=\"%s\"",
              hex_short(digest_view(&disk->set->record->vm)).text,
              disk_is_data(disk) ? " disk=" : "",
              disk_is_data(disk) ? hex_short(digest_view(&disk->id)).text : "", detail);
}

void disk_emit_failure(const struct attached_disk *disk, enum disk_event event, const char *why)
{
    const struct disk_set_config *config = &disk->set->config;
    char detail[RECORD_DETAIL_SIZE];
    const int length = snprintf(detail, sizeof detail, "its disk%s%s: %s", disk->name[0] ? " " : "",
                                disk->name, why);

    /* A longer text is cut off, as it would be in the record. */
    config->on_event(config->argument, event, length < 0 ? why : detail);
}

void disk_set_blame(struct disk_set *set, const struct digest *disk, enum status status,
                    const struct refusal *refusal)
{
    if (set && status == STATUS_REFUSED && refusal && set->record->state != RECORD_ENDING &&
        set->record->state != RECORD_OVER) {
        set->refused_disk = *disk;
        set->refusal = refusal->code;
    }
}

void disk_fail(struct attached_disk *disk, const struct disk_answer *answer)
{
    if (answer->status == STATUS_REFUSED) {
        disk->found = answer->state;
    }
    disk_set_blame(disk->set, &disk->id, answer->status, answer->refusal);
    disk_emit_failure(disk, DISK_EVENT_FAILED, failure_words(answer->status, answer->refusal).text);
}

void disk_store_keys(struct attached_disk *disk, const struct disk_state *state)
{
    const struct disk_set *set = disk->set;
    const struct disk_place place = disk_place_of(disk);
    struct disk_keys keys = {.scope = set->scope,
                             .vm = set->boot.id,
                             .disk = disk->id,
                             .writer = state->writer,
                             .sequence = state->sequence,
                             .request = bytes_view(&set->request),
                             .owner_list = bytes_view(&set->owner_list)};

    for (unsigned i = 0; i < set->wanted.count; i++) {
        const struct second_disk_order *order = &set->wanted.at[i];

        if (digest_equal(&order->id, &disk->id) && order->opening == 0) {
            memcpy(keys.name, order->name, sizeof keys.name);
            keys.key_box = VIEW_OF_ARRAY(order->key_box);
            keys.origin = second_disk_order_origin(order);
        }
    }
    if (set->storage && set->service->labels && (!disk_is_data(disk) || keys.name[0])) {
        disk->keys_generation = set->order_generation;
        disk_labels_store_keys(set->service->labels, &place, &keys);
    }
}

void disk_set_keep_owner_list(struct disk_set *set, struct view list)
{
    struct bytes copy = {0};

    if (bytes_copy(list, &copy) == STATUS_OK) {
        bytes_free(&set->owner_list);
        set->owner_list = copy;
    }
}

void disk_set_store_keys(struct disk_set *set)
{
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (disk->keys_generation != set->order_generation) {
            disk_store_keys(disk, &disk->order.state);
        }
    }
}

/* --- a start --- */

enum status disk_set_order(struct disk_set *set, const struct launch_order *order, struct view key,
                           struct refusal *refusal)
{
    const struct disk_order *ordered = &order->guest->disk;
    struct registrant_identity identity;

    if (set->box_key.size > 0) {
        return STATUS_OK;
    }
    TRY(uplink_identity(set->service->config.uplink, &identity));
    set->scope = (struct scope){identity.scope.perimeter_id, order->guest->epoch};
    bytes_free(&set->request);
    TRY(signed_message_pack(&order->guest->request.message, &set->request));
    disk_set_keep_owner_list(set, bytes_view(&order->guest->owner_list));
    if (key.size > 0) {
        TRY(vm_box_key(key, BOX_DISK_KEY, &set->record->vm, &set->box_key));
    }
    set->is_shared = ordered->storage[0] != '\0';
    set->storage = disk_service_storage(set->service, ordered->storage);
    if (set->record->is_whole) {
        disk_set_store_keys(set);
        return STATUS_OK; /* Its stores have keys and files from an earlier agent. */
    }
    if (!set->storage) {
        return refuse(refusal, REFUSAL_DISK_MISSING, "the node does not have the storage %s",
                      ordered->storage);
    }
    set->boot.order = *ordered;
    TRY(vm_disk_key(key, &set->record->vm, &set->boot.key));
    if (order->guest->vtpm_secret.size > 0) {
        TRY(vtpm_secret_open(bytes_view(&order->guest->vtpm_secret), &set->record->vm,
                             &identity.scope, identity.tk_kem, &set->vtpm_secret));
    }
    return data_disks_order(set, &order->guest->second_disks, refusal);
}

enum status disk_set_order_ephemeral(struct disk_set *set, const struct launch_order *order,
                                     struct view key)
{
    if (set->is_ephemeral) {
        return STATUS_OK;
    }
    set->is_ephemeral = true;
    set->must_stay = !guest_format_has(order->guest->version, FEATURE_EPHEMERAL_STORE);
    /* No VM_ACTION_DISK will come, so no grant and no migration may wait for one. */
    set->order_generation = UINT64_MAX;
    return set->record->is_whole
               ? STATUS_OK
               : vm_ephemeral_disk_key(key, &set->record->vm, order->header.start_generation,
                                       &set->boot.key);
}

/* Another node's store still writes to it. */
static bool is_incoming(const struct attached_disk *disk)
{
    return disk->set->record->migration != 0 && !disk->set->record->is_whole;
}

void disk_order_files(const struct attached_disk *disk, struct image_order *order)
{
    const struct disk_set *set = disk->set;

    order->vm = disk->id;
    order->disk_storage = set->storage;
    if (is_incoming(disk)) {
        order->disk_opening = set->is_shared ? DISK_FILES_EXISTING : DISK_FILES_NEW;
        order->move_generation = set->is_shared ? 0 : set->record->generation;
    } else {
        order->disk_opening =
            disk->order.state.sequence == 0 ? DISK_FILES_ANY : DISK_FILES_EXISTING;
        order->restore = disk->order.restore;
        order->tpm_snapshot = disk->order.tpm_snapshot;
    }
}

void disk_set_add_boot_files(const struct disk_set *set, struct image_order *order)
{
    disk_order_files(&set->boot, order);
    order->has_ephemeral_store = set->is_ephemeral;
}

void disk_set_fetch(struct disk_set *set, struct image_job *boot_job)
{
    set->boot.fetch = boot_job;
    disk_restore_follow(&set->boot);
    data_disks_advance(set);
}

void disk_set_boot_job_done(struct disk_set *set)
{
    set->boot.fetch = NULL;
}

bool disk_set_is_fetched(const struct disk_set *set)
{
    return !set || data_disks_have_reached(set, DISK_FETCHED);
}

static void on_store_gone(void *argument)
{
    struct disk_set *set = argument;

    timer_start(set->boot.timer, STORE_GONE_MS);
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        disk_client_close(TAKE(disk->store));
    }
}

enum status disk_set_connect(struct disk_set *set, int store_fd)
{
    const enum status status =
        disk_client_open(set->service->config.loop, store_fd, on_store_gone, set, &set->boot.store);

    if (status != STATUS_OK) {
        (void)close(store_fd);
    }
    return status;
}

enum status disk_set_up(struct attached_disk *disk, struct image_set *files,
                        disk_on_answer on_answer)
{
    struct disk_setup setup;
    int pair[2];

    TRY(disk_socket_pair(pair));
    setup = (struct disk_setup){
        .key = secret_view(&disk->key),
        .nbd_fd = pair[0],
        .size = disk->order.size,
        .remembered = is_incoming(disk) ? NULL : &disk->order.state,
    };
    memcpy(setup.files, files->store.fds, sizeof setup.files);
    disk_client_setup(disk->store, &setup, on_answer, disk);
    if (disk->order.memory_size > 0) {
        const struct disk_request reserve = {.kind = DISK_REQUEST_MEMORY_RESERVE,
                                             .number = disk->order.memory_size};

        disk_client_memory(disk->store, &reserve, -1, NULL, NULL);
    }
    (void)close(pair[0]);
    secret_free(&disk->key);
    files->overlay = pair[1];
    return STATUS_OK;
}

bool disk_set_is_stored(const struct disk_set *set)
{
    return !set || (set->boot.phase == DISK_STORED && data_disks_have_reached(set, DISK_STORED));
}

static void on_stored(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    if (disk->set->record->state != RECORD_ATTACHING) {
        return;
    }
    if (answer->status != STATUS_OK) {
        disk_fail(disk, answer);
        return;
    }
    disk->phase = DISK_STORED;
    disk_set_emit(disk->set, DISK_EVENT_STORED);
}

static void on_tpm_in_place(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    OWN(secret) struct secret vtpm_secret = TAKE(disk->set->vtpm_secret);

    if (answer->status == STATUS_OK && disk->set->record->state == RECORD_ATTACHING &&
        vtpm_secret.size > 0) {
        disk_client_start_tpm(disk->store, secret_view(&vtpm_secret), on_stored, disk);
        return;
    }
    on_stored(disk, answer);
}

static void on_opened(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;
    OWN(disk_handle) struct disk_handle snapshot = TAKE(disk->files.tpm_snapshot);

    if (answer->status == STATUS_OK && disk->set->record->state == RECORD_ATTACHING) {
        disk->opened = answer->state;
        /* The adopted state is the first write, so a disk with later ones has it already. */
        if (snapshot.kind != DISK_HANDLE_CLOSED &&
            disk->opened.sequence == disk->order.state.sequence) {
            disk_client_adopt_tpm(disk->store, &disk->order, snapshot.fds, on_tpm_in_place, disk);
            return;
        }
    }
    on_tpm_in_place(disk, answer);
}

enum status disk_set_open(struct disk_set *set, struct image_set *boot_files)
{
    if (set) {
        if (set->is_ephemeral) {
            set->boot.order.size = boot_files->image_size;
        }
        set->boot.files.tpm_snapshot = TAKE(boot_files->tpm_snapshot);
        TRY(disk_set_up(&set->boot, boot_files, on_opened));
        data_disks_advance(set);
    }
    return STATUS_OK;
}

bool disk_set_plug(struct disk_set *set)
{
    if (!set || data_disks_have_reached(set, DISK_PLUGGED)) {
        return true;
    }
    data_disks_advance(set);
    return false;
}

/* --- reports --- */

bool disk_set_awaits_commit(const struct disk_set *set)
{
    return disk_set_is_stored(set) && set->order_generation == 0;
}

/* Returns NULL if no state of the disk belongs to the event. */
static const struct disk_state *state_for(const struct attached_disk *disk, Tccp__VmEvent event)
{
    if (event == TCCP__VM_EVENT__VM_EVENT_DISK_OPENED) {
        return &disk->opened;
    }
    return disk->last.closed && (event == TCCP__VM_EVENT__VM_EVENT_FAILED ||
                                 event == TCCP__VM_EVENT__VM_EVENT_ENDED)
               ? &disk->last
               : NULL;
}

void disk_set_add_states(const struct disk_set *set, uint64_t generation, Tccp__VmReport *report,
                         struct disk_states_room *room)
{
    const bool has_failed =
        report->event == TCCP__VM_EVENT__VM_EVENT_FAILED && generation == set->record->generation;

    if (set->refusal != REFUSAL_NONE && generation == set->record->generation) {
        report->refused_disk = protobuf_data(digest_view(&set->refused_disk));
        report->disk_refusal = protobuf_string(refusal_name(set->refusal));
    }
    room->data.count = 0;
    for (const struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        const struct disk_state *state = state_for(disk, report->event);

        if (state && disk_is_data(disk)) {
            room->data.at[room->data.count++] = (struct second_disk_state){disk->id, *state};
        } else if (state) {
            report->disk = disk_state_to_message(state, &room->boot);
        }
        if (has_failed && disk->found.closed) {
            report->found = disk_state_to_message(&disk->found, &room->found);
            if (disk_is_data(disk)) {
                report->disk_id = protobuf_data(digest_view(&disk->id));
            }
        }
    }
    report->second_disks = second_disk_states_to_message(&room->data, &room->data_message);
    report->n_second_disks = room->data.count;
}

static void status_append(Tccp__GuestStatus *status, struct disk_status_room *room,
                          const struct digest *id, uint64_t size, const char *problem)
{
    if (status->n_second_disks < ARRAY_SIZE(room->messages)) {
        Tccp__SecondDiskStatus *message = &room->messages[status->n_second_disks];

        tccp__second_disk_status__init(message);
        message->id = protobuf_data(digest_view(id));
        message->size = size;
        message->problem = protobuf_string(problem);
        room->list[status->n_second_disks++] = message;
    }
}

void disk_set_add_status(const struct disk_set *set, Tccp__GuestStatus *status,
                         struct disk_status_room *room)
{
    status->disk_size = set->boot.size;
    status->disk_problem = protobuf_string(set->boot.problem);
    status->second_disks = room->list;
    for (const struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        if (disk->phase >= DISK_STORED && disk->closing == 0) {
            status_append(status, room, &disk->id, disk->size, disk->problem);
        }
    }
    /* A disk without a size matches neither outcome of a detach. So the coordinator repeats its
     * list until this agent knows which one was committed. */
    for (unsigned i = 0; i < set->wanted.count; i++) {
        if (set->wanted.at[i].closing != 0) {
            status_append(status, room, &set->wanted.at[i].id, 0, "");
        }
    }
}

/* --- migration --- */

unsigned disk_set_local_slots(const struct disk_set *set)
{
    unsigned slots = 0;

    if (!set || set->is_shared) {
        return 0;
    }
    for (const struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        slots |= 1U << disk->slot;
    }
    return slots;
}

const char *disk_set_migration_obstacle(const struct disk_set *set)
{
    if (!set) {
        return NULL;
    }
    if (set->must_stay) {
        return "its ephemeral disk is of an older VM format, which cannot leave this node";
    }
    if (!set->is_ephemeral && !set->is_shared && !set->storage) {
        return "the source has not been told where the disk lies";
    }
    for (unsigned i = 0; i < set->wanted.count; i++) {
        if (set->wanted.at[i].closing != 0) {
            return "a disk is being detached from it";
        }
    }
    /* Only a disk whose size QEMU has confirmed is known to be with the guest. */
    for (const struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        if (disk->size == 0) {
            return "a disk is still being attached to it";
        }
    }
    return NULL;
}

static void on_store_released(void *argument, const struct disk_answer *answer)
{
    const struct attached_disk *disk = argument;

    disk->set->on_released(disk->set->released_argument, &disk->id, answer);
}

unsigned disk_set_release(struct disk_set *set, disk_on_released on_released, void *argument)
{
    unsigned count = 0;

    if (!set->boot.store) {
        return 0;
    }
    set->on_released = on_released;
    set->released_argument = argument;
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next, count++) {
        disk_client_ask(disk->store, DISK_REQUEST_RELEASE, on_store_released, disk);
    }
    return count;
}

/* --- the end --- */

void disk_set_job_done(struct disk_set *set)
{
    set->job_count--;
    disk_set_emit(set, DISK_EVENT_JOB_DONE);
}

static void on_last_state(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    if (answer->status == STATUS_OK) {
        disk->last = answer->state;
        /* After a migration, the file belongs to the destination. */
        if (disk->has_run && disk->set->record->outcome != RECORD_NO_OUTCOME) {
            disk_store_keys(disk, &disk->last);
        }
    }
    disk_client_close(TAKE(disk->store));
    disk_set_job_done(disk->set);
}

bool disk_set_close(struct disk_set *set)
{
    if (!set || set->job_count > 0) {
        return set != NULL;
    }
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        if (disk->store) {
            set->job_count++;
            disk_client_ask(disk->store, DISK_REQUEST_RELEASE, on_last_state, disk);
        }
    }
    if (set->job_count > 0) {
        return true;
    }
    for (struct attached_disk *disk = &set->boot; disk; disk = disk->next) {
        disk_empty(disk);
    }
    secret_free(&set->box_key);
    secret_free(&set->vtpm_secret);
    bytes_free(&set->request);
    return false;
}

void disk_set_free(struct disk_set *set)
{
    if (!set) {
        return;
    }
    (void)table_remove(&set->service->sets, &set->boot.id);
    for (struct attached_disk *disk = set->boot.next, *next; disk; disk = next) {
        next = disk->next;
        disk_forget(disk);
    }
    disk_empty(&set->boot);
    secret_free(&set->box_key);
    secret_free(&set->vtpm_secret);
    bytes_free(&set->request);
    bytes_free(&set->owner_list);
    free(set);
}
