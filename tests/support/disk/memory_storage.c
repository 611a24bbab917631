#include "tests/support/disk/memory_storage.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/disk_retention.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { VERSION_COUNT_MAX = 64, MARK_COUNT_MAX = 64, SECONDS_PER_DAY = 24 * 3600 };

/* The files of the disk itself or of one snapshot. */
struct memory_version {
    uint64_t number;
    bool is_finished;
    struct disk_handle files;
};

struct memory_disk {
    struct memory_disk *next; /* The list is in the order of the ids. */
    struct digest id;
    bool is_incoming;
    enum copy_area area;
    uint32_t copy_number;
    uint64_t change_number; /* of the storage's last change to it */
    time_t changed_s;
    uint64_t import_number; /* of the move that has copied it here, until it is opened */
    struct memory_version versions[VERSION_COUNT_MAX];
    unsigned version_count;
    struct bytes records[DISK_RECORD_COUNT];
    uint64_t marks[MARK_COUNT_MAX];
    unsigned mark_count;
};

static struct memory_storage *memory_of(const struct disk_place *place)
{
    return place->storage->state;
}

/* --- failures --- */

static enum status availability(const struct storage *storage, struct refusal *ret_refusal)
{
    const struct memory_storage *memory = storage->state;

    return memory->is_unavailable
               ? refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "the storage does not answer")
               : STATUS_OK;
}

static enum status step(const struct storage *storage, const char *operation,
                        struct refusal *ret_refusal)
{
    const struct memory_storage *memory = storage->state;

    if (memory->fails && memory->fails(memory->argument, operation)) {
        return STATUS_IO;
    }
    return availability(storage, ret_refusal);
}

static enum status missing(struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "it is not in the storage");
}

/* --- disks and their versions --- */

static void disk_touch(struct memory_storage *memory, struct memory_disk *disk)
{
    disk->change_number = ++memory->change_count;
    disk->changed_s = memory->now_s;
}

static struct memory_disk *copy_find(const struct memory_storage *memory, const struct digest *id,
                                     enum copy_area area, uint32_t number, bool is_incoming)
{
    struct memory_disk *disk = memory->disks;

    while (disk && !(digest_equal(&disk->id, id) && disk->area == area &&
                     disk->copy_number == number && disk->is_incoming == is_incoming)) {
        disk = disk->next;
    }
    return disk;
}

static struct memory_disk *disk_find(const struct disk_place *place)
{
    return copy_find(memory_of(place), &place->disk, COPY_AREA_LIVE, 0, place->is_incoming);
}

static struct memory_disk *disk_add(const struct disk_place *place)
{
    struct memory_disk **link = &memory_of(place)->disks, *disk = calloc(1, sizeof *disk);

    ASSERT(disk);
    while (*link && memcmp(&(*link)->id, &place->disk, sizeof place->disk) <= 0) {
        link = &(*link)->next;
    }
    *disk =
        (struct memory_disk){.next = *link, .id = place->disk, .is_incoming = place->is_incoming};
    *link = disk;
    disk_touch(memory_of(place), disk);
    return disk;
}

static struct memory_disk *disk_get(const struct disk_place *place)
{
    struct memory_disk *disk = disk_find(place);

    return disk ? disk : disk_add(place);
}

static void disk_move(struct memory_storage *memory, struct memory_disk *disk, enum copy_area area)
{
    uint32_t number = 0;

    while (copy_find(memory, &disk->id, area, number, false)) {
        number++;
    }
    disk->area = area;
    disk->copy_number = number;
    disk_touch(memory, disk);
}

static struct memory_version *version_find(struct memory_disk *disk, uint64_t number)
{
    for (unsigned i = 0; disk && i < disk->version_count; i++) {
        if (disk->versions[i].number == number) {
            return &disk->versions[i];
        }
    }
    return NULL;
}

static struct memory_version *version_find_finished(struct memory_disk *disk, uint64_t number)
{
    struct memory_version *version = version_find(disk, number);

    return version && version->is_finished ? version : NULL;
}

static void version_remove(struct memory_disk *disk, struct memory_version *version)
{
    disk_handle_close(&version->files);
    *version = disk->versions[--disk->version_count];
}

/* Replaces the version by empty files. */
static struct memory_version *version_create(struct memory_disk *disk, uint64_t number)
{
    struct memory_version *version = version_find(disk, number);

    if (version) {
        version_remove(disk, version);
    }
    ASSERT(disk->version_count < VERSION_COUNT_MAX);
    version = &disk->versions[disk->version_count++];
    *version = (struct memory_version){number, true, DISK_HANDLE_OF_FILES};
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        version->files.fds[i] = memfd_create("disk", MFD_CLOEXEC);
        ASSERT(version->files.fds[i] >= 0);
    }
    return version;
}

/* As in a directory, a disk that fails is left empty, and a snapshot unfinished. */
static enum status version_fill(const struct storage *storage, struct memory_disk *disk,
                                uint64_t number, struct disk_handle source,
                                struct disk_copying *copying, struct refusal *ret_refusal)
{
    struct memory_storage *memory = storage->state;
    struct memory_version *version;

    if (atomic_load(copying->is_cancelled)) {
        return STATUS_CLOSED;
    }
    version = version_create(disk, number);
    version->is_finished = number == 0;
    disk_touch(memory, disk);
    if (memory->is_full) {
        return STATUS_FULL;
    }
    if (memory->fails && memory->fails(memory->argument, "copy")) {
        return STATUS_IO;
    }
    TRY(copy_loop_to_files(&source, &version->files, copying));
    version->is_finished = true;
    return availability(storage, ret_refusal);
}

static void disk_remove(struct memory_storage *memory, struct memory_disk *disk)
{
    struct memory_disk **link = &memory->disks;

    if (!disk) {
        return;
    }
    while (*link != disk) {
        link = &(*link)->next;
    }
    *link = disk->next;
    while (disk->version_count > 0) {
        version_remove(disk, disk->versions);
    }
    for (unsigned i = 0; i < DISK_RECORD_COUNT; i++) {
        bytes_free(&disk->records[i]);
    }
    free(disk);
}

static uint64_t disk_used_size(const struct memory_disk *disk)
{
    uint64_t size = 0;

    for (unsigned i = 0; i < disk->version_count; i++) {
        size += disk_handle_used_size(&disk->versions[i].files);
    }
    return size;
}

static enum status record_copy(struct view content, struct bytes *record)
{
    bytes_free(record);
    return content.size > 0 ? bytes_copy(content, record) : STATUS_OK;
}

/* --- one disk --- */

static enum status version_open(const struct memory_version *version, int flags,
                                struct disk_handle *ret_handle, struct refusal *ret_refusal)
{
    if (!version) {
        return missing(ret_refusal);
    }
    *ret_handle = DISK_HANDLE_OF_FILES;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        ret_handle->fds[i] = fd_reopen(version->files.fds[i], flags);
        ASSERT(ret_handle->fds[i] >= 0);
    }
    return STATUS_OK;
}

static enum status memory_open(const struct disk_place *place, uint64_t number,
                               enum disk_opening opening, struct disk_handle *ret_handle,
                               struct refusal *ret_refusal)
{
    const struct memory_version *version;

    TRY(step(place->storage, "open", ret_refusal));
    version = version_find_finished(disk_find(place), number);
    if (version && opening == DISK_FILES_NEW) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "it exists already");
    }
    if (!version && opening != DISK_FILES_EXISTING) {
        if (memory_of(place)->is_full) {
            return STATUS_FULL;
        }
        version = version_create(disk_get(place), number);
    }
    TRY(version_open(version, O_RDWR, ret_handle, ret_refusal));
    disk_find(place)->import_number = 0;
    disk_touch(memory_of(place), disk_find(place));
    return STATUS_OK;
}

static enum status memory_open_read_only(const struct disk_place *place, uint64_t number,
                                         struct disk_handle *ret_handle,
                                         struct refusal *ret_refusal)
{
    TRY(availability(place->storage, ret_refusal));
    return version_open(version_find_finished(disk_find(place), number), O_RDONLY, ret_handle,
                        ret_refusal);
}

static enum status version_copy(const struct disk_place *place, uint64_t from, uint64_t to,
                                struct disk_copying *copying, struct refusal *ret_refusal)
{
    const struct memory_version *source = version_find_finished(disk_find(place), from);

    if (!source) {
        return missing(ret_refusal);
    }
    return version_fill(place->storage, disk_find(place), to, source->files, copying, ret_refusal);
}

static enum status memory_snapshot(const struct disk_place *place, uint64_t number,
                                   struct disk_copying *copying, struct refusal *ret_refusal)
{
    TRY(step(place->storage, "snapshot", ret_refusal));
    if (!version_find_finished(disk_find(place), number)) {
        TRY(version_copy(place, 0, number, copying, ret_refusal));
    }
    return step(place->storage, "snapshot", ret_refusal);
}

static enum status memory_restore(const struct disk_place *place, uint64_t number,
                                  struct disk_copying *copying, struct refusal *ret_refusal)
{
    TRY(step(place->storage, "restore", ret_refusal));
    TRY(version_copy(place, number, 0, copying, ret_refusal));
    return step(place->storage, "restore", ret_refusal);
}

static enum status memory_rewrite(const struct disk_place *place, storage_fill fill, void *argument,
                                  UNUSED struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_handle) struct disk_handle handle = {0};
    struct file_sink files = {.files = &handle};

    TRY(memory_open(place, 0, DISK_FILES_ANY, &handle, ret_refusal));
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        ASSERT(ftruncate(handle.fds[i], 0) == 0);
    }
    TRY(fill(argument, &(struct copy_sink){.argument = &files, .write = file_sink_write}));
    return step(place->storage, "rewrite", ret_refusal);
}

static enum status memory_write_record(const struct disk_place *place, enum disk_record record,
                                       struct view content)
{
    struct memory_disk *disk;

    if (step(place->storage, "write_record", NULL) != STATUS_OK || memory_of(place)->is_full) {
        return STATUS_IO;
    }
    disk = disk_find(place);
    if (!disk || !(disk->is_incoming || version_find(disk, 0))) {
        return STATUS_NOT_FOUND;
    }
    disk_touch(memory_of(place), disk);
    return record_copy(content, &disk->records[record]);
}

static enum status memory_read_record(const struct disk_place *place, enum disk_record record,
                                      struct bytes *ret_content, struct refusal *ret_refusal)
{
    const struct memory_disk *disk = disk_find(place);

    *ret_content = (struct bytes){0};
    TRY(availability(place->storage, ret_refusal));
    return disk ? record_copy(bytes_view(&disk->records[record]), ret_content) : STATUS_OK;
}

/* --- the end of a disk --- */

static enum status memory_survey(const struct disk_place *place, struct stored_survey *ret_survey,
                                 struct refusal *ret_refusal)
{
    const struct memory_disk *disk = disk_find(place);

    *ret_survey = (struct stored_survey){.has_data = false};
    TRY(availability(place->storage, ret_refusal));
    if (!disk) {
        return STATUS_OK;
    }
    ret_survey->has_data = disk_used_size(disk) > 0;
    stored_survey_add_keys(ret_survey, bytes_view(&disk->records[DISK_RECORD_KEYS]));
    for (unsigned i = 0; i < disk->version_count; i++) {
        if (disk->versions[i].is_finished) {
            stored_survey_add(ret_survey, disk->versions[i].number);
        }
    }
    for (unsigned i = 0; i < disk->mark_count; i++) {
        ret_survey->move_era = max_u64(ret_survey->move_era, era_of(disk->marks[i]));
    }
    return STATUS_OK;
}

static enum status memory_remove_snapshots(const struct disk_place *place, uint64_t bound,
                                           const struct disk_order *kept,
                                           struct refusal *ret_refusal)
{
    struct memory_disk *disk;

    TRY(step(place->storage, "remove_snapshots", ret_refusal));
    disk = disk_find(place);
    for (unsigned i = disk ? disk->version_count : 0; i-- > 0;) {
        const uint64_t number = disk->versions[i].number;

        if (number != 0 && number < bound && !disk_order_has_snapshot(kept, number)) {
            version_remove(disk, &disk->versions[i]);
        }
    }
    return step(place->storage, "remove_snapshots", ret_refusal);
}

static enum status memory_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    TRY(step(place->storage, "erase", ret_refusal));
    disk_remove(memory_of(place), disk_find(place));
    return step(place->storage, "erase", ret_refusal);
}

static enum status memory_keep(const struct disk_place *place, enum kept_reason reason,
                               struct refusal *ret_refusal)
{
    TRY(step(place->storage, "keep", ret_refusal));
    if (disk_find(place)) {
        if (memory_of(place)->is_full) {
            return STATUS_FULL;
        }
        disk_move(memory_of(place), disk_find(place),
                  reason == KEPT_DELETED ? COPY_AREA_DELETED : COPY_AREA_SET_ASIDE);
    }
    return step(place->storage, "keep", ret_refusal);
}

static enum status memory_keep_snapshot(const struct disk_place *place, uint64_t number,
                                        struct refusal *ret_refusal)
{
    static const atomic_bool is_cancelled = false;
    struct disk_copying copying = {.is_cancelled = &is_cancelled};
    const struct memory_version *source;
    struct memory_disk *disk, *kept;

    TRY(step(place->storage, "keep_snapshot", ret_refusal));
    disk = disk_find(place);
    source = version_find_finished(disk, number);
    if (!source) {
        return missing(ret_refusal);
    }
    if (memory_of(place)->is_full) {
        return STATUS_FULL;
    }
    kept = disk_add(place);
    disk_move(memory_of(place), kept, COPY_AREA_SET_ASIDE);
    TRY(copy_loop_to_files(&source->files, &version_create(kept, 0)->files, &copying));
    TRY(record_copy(bytes_view(&disk->records[DISK_RECORD_KEYS]),
                    &kept->records[DISK_RECORD_KEYS]));
    return step(place->storage, "keep_snapshot", ret_refusal);
}

/* --- moves and imports --- */

static bool has_mark(const struct memory_disk *disk, uint64_t generation)
{
    for (unsigned i = 0; disk && i < disk->mark_count; i++) {
        if (disk->marks[i] == generation) {
            return true;
        }
    }
    return false;
}

static enum status memory_mark(const struct disk_place *place, uint64_t generation,
                               struct refusal *ret_refusal)
{
    struct memory_disk *disk;

    TRY(step(place->storage, "mark", ret_refusal));
    if (memory_of(place)->is_full) {
        return STATUS_FULL;
    }
    disk = place->is_incoming ? disk_get(place) : disk_find(place);
    if (!disk) {
        return missing(ret_refusal);
    }
    if (!has_mark(disk, generation)) {
        ASSERT(disk->mark_count < MARK_COUNT_MAX);
        disk->marks[disk->mark_count++] = generation;
    }
    return STATUS_OK;
}

static enum status memory_find_mark(const struct disk_place *place, uint64_t generation,
                                    struct refusal *ret_refusal)
{
    TRY(availability(place->storage, ret_refusal));
    return has_mark(disk_find(place), generation) ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status memory_install(const struct disk_place *place, struct refusal *ret_refusal)
{
    struct memory_disk *incoming;

    TRY(step(place->storage, "install", ret_refusal));
    incoming = copy_find(memory_of(place), &place->disk, COPY_AREA_LIVE, 0, true);
    if (!incoming) {
        return missing(ret_refusal);
    }
    disk_remove(memory_of(place), disk_find(place));
    incoming->is_incoming = false;
    return step(place->storage, "install", ret_refusal);
}

static enum status import_fill(const struct disk_place *place, const struct disk_place *local,
                               const struct disk_order *order, struct disk_copying *copying,
                               struct refusal *ret_refusal)
{
    for (unsigned i = 0; i <= order->snapshot_count; i++) {
        const uint64_t number = i < order->snapshot_count ? order->snapshots[i] : 0;
        const bool is_blank = number == 0 && order->state.sequence == 0;
        OWN(disk_handle) struct disk_handle source = {0};

        TRY(disk_driver(local)->open(local, number, is_blank ? DISK_FILES_ANY : DISK_FILES_EXISTING,
                                     &source, ret_refusal));
        TRY(version_fill(place->storage, disk_get(place), number, source, copying, ret_refusal));
    }
    return disk_driver(local)->read_record(
        local, DISK_RECORD_KEYS, &disk_get(place)->records[DISK_RECORD_KEYS], ret_refusal);
}

static enum status memory_import(const struct storage *storage, const struct disk_place *local,
                                 const struct disk_order *order, uint64_t move_number,
                                 struct disk_copying *copying, struct refusal *ret_refusal)
{
    const struct disk_place place = {.storage = storage, .disk = local->disk};
    const struct disk_place incoming = {storage, local->disk, .is_incoming = true};
    struct memory_disk *present;

    TRY(step(storage, "import", ret_refusal));
    present = disk_find(&place);
    if (present && present->import_number == move_number) {
        return STATUS_OK;
    }
    disk_remove(storage->state, disk_find(&incoming));
    TRY(import_fill(&incoming, local, order, copying, ret_refusal));
    present = disk_find(&place);
    if (present && present->import_number == 0) {
        disk_move(storage->state, present, COPY_AREA_SET_ASIDE);
    }
    disk_get(&incoming)->import_number = move_number;
    return memory_install(&place, ret_refusal);
}

/* --- all copies --- */

static struct digest id_of(const struct memory_disk *disk)
{
    return sha256_two(digest_view(&disk->id), (struct view){(const uint8_t *)&disk->change_number,
                                                            sizeof disk->change_number});
}

static enum status memory_list(const struct storage *storage, const struct digest *after,
                               struct copy_page *ret_page, struct refusal *ret_refusal)
{
    const struct memory_storage *memory = storage->state;

    TRY(availability(storage, ret_refusal));
    ret_page->count = 0;
    ret_page->has_more = false;
    for (const struct memory_disk *disk = memory->disks; disk; disk = disk->next) {
        struct stored_copy *copy = &ret_page->copies[ret_page->count];

        if (disk->is_incoming || memcmp(&disk->id, after, sizeof *after) <= 0 ||
            disk_used_size(disk) == 0) {
            continue;
        }
        ASSERT(ret_page->count < STORED_COPY_PAGE_COUNT);
        *copy = (struct stored_copy){.id = id_of(disk),
                                     .disk = disk->id,
                                     .area = disk->area,
                                     .number = disk->copy_number,
                                     .file_size = disk_used_size(disk),
                                     .changed_at_s = (uint64_t)disk->changed_s};
        if (disk->records[DISK_RECORD_KEYS].size > 0) {
            stored_copy_parse_keys(copy, bytes_view(&disk->records[DISK_RECORD_KEYS]));
        }
        ret_page->count++;
    }
    return STATUS_OK;
}

static struct memory_disk *listed_find(const struct storage *storage,
                                       const struct stored_copy *copy)
{
    struct memory_disk *disk =
        copy_find(storage->state, &copy->disk, copy->area, copy->number, false);
    const struct digest id = disk ? id_of(disk) : (struct digest){{0}};

    return digest_equal(&id, &copy->id) ? disk : NULL;
}

/* Rank 0 is the disk itself, and 1 its newest snapshot. */
static const struct memory_version *version_of_rank(struct memory_disk *disk, unsigned rank)
{
    for (unsigned i = 0; rank > 0 && i < disk->version_count; i++) {
        unsigned newer_count = 0;

        for (unsigned j = 0; j < disk->version_count; j++) {
            newer_count += disk->versions[j].is_finished &&
                           disk->versions[j].number > disk->versions[i].number;
        }
        if (disk->versions[i].number != 0 && disk->versions[i].is_finished &&
            newer_count + 1 == rank) {
            return &disk->versions[i];
        }
    }
    return rank == 0 ? version_find(disk, 0) : NULL;
}

static enum status memory_read_copy(const struct storage *storage, const struct stored_copy *copy,
                                    unsigned rank, unsigned file, struct copy_piece *piece,
                                    struct refusal *ret_refusal)
{
    struct memory_disk *disk = listed_find(storage, copy);
    const struct memory_version *version = disk ? version_of_rank(disk, rank) : NULL;
    OWN(disk_reader) struct disk_reader *reader = NULL;

    TRY(availability(storage, ret_refusal));
    if (disk && file == STORED_COPY_KEYS_FILE) {
        copy_piece_take(piece, bytes_view(&disk->records[DISK_RECORD_KEYS]));
        return STATUS_OK;
    }
    if (!version) {
        return missing(ret_refusal);
    }
    TRY(disk_reader_new(&version->files, &reader));
    return copy_piece_read(piece, reader, (enum store_file)file);
}

static enum status memory_discard_copy(const struct storage *storage,
                                       const struct stored_copy *copy, struct refusal *ret_refusal)
{
    struct memory_disk *disk;

    TRY(step(storage, "discard_copy", ret_refusal));
    disk = listed_find(storage, copy);
    if (!disk) {
        return missing(ret_refusal);
    }
    disk_move(storage->state, disk, COPY_AREA_DELETED);
    return step(storage, "discard_copy", ret_refusal);
}

static void memory_find_labels(const struct storage *storage, storage_on_label found,
                               void *argument)
{
    const struct memory_storage *memory = storage->state;

    for (struct memory_disk *disk = memory->disks; disk && !memory->is_unavailable;
         disk = disk->next) {
        if (disk->area == COPY_AREA_LIVE && !disk->is_incoming &&
            disk->records[DISK_RECORD_LABEL].size > 0) {
            found(argument, &disk->id, disk->changed_s,
                  bytes_view(&disk->records[DISK_RECORD_LABEL]));
        }
    }
}

static struct kept_sweep memory_sweep(const struct storage *storage, time_t now_s, bool is_due)
{
    struct memory_storage *memory = storage->state;
    struct kept_sweep sweep = {.has_listed = is_due && !memory->is_unavailable};

    for (struct memory_disk *disk = memory->disks, *next; disk && sweep.has_listed; disk = next) {
        next = disk->next;
        if (disk->area == COPY_AREA_DELETED &&
            disk->changed_s <= now_s - (time_t)DISK_KEPT_DAYS * SECONDS_PER_DAY) {
            disk_remove(memory, disk);
            sweep.expired_count++;
        }
    }
    return sweep;
}

/* --- the storage itself --- */

static enum status memory_check(const struct storage *storage,
                                UNUSED const struct known_file *known, UNUSED size_t known_count,
                                struct directory_space *ret_space, struct refusal *ret_refusal)
{
    *ret_space = (struct directory_space){0};
    return availability(storage, ret_refusal);
}

static void memory_log_check(UNUSED const struct storage *storage, UNUSED enum storage_role role,
                             UNUSED const char *event, UNUSED const char *problem)
{
}

#define MEMORY_OPERATIONS                                                                          \
    .open = memory_open, .open_read_only = memory_open_read_only, .snapshot = memory_snapshot,     \
    .restore = memory_restore, .rewrite = memory_rewrite, .write_record = memory_write_record,     \
    .read_record = memory_read_record, .survey = memory_survey,                                    \
    .remove_snapshots = memory_remove_snapshots, .erase = memory_erase, .keep = memory_keep,       \
    .keep_snapshot = memory_keep_snapshot, .list = memory_list, .read_copy = memory_read_copy,     \
    .discard_copy = memory_discard_copy, .find_labels = memory_find_labels, .sweep = memory_sweep, \
    .check = memory_check, .log_check = memory_log_check

struct memory_storage *memory_storage_new(bool is_shared)
{
    static const struct storage_moves moves = {memory_mark, memory_find_mark, memory_install};
    static const struct storage_driver local = {.moves = &moves, MEMORY_OPERATIONS};
    static const struct storage_driver shared = {.import = memory_import, MEMORY_OPERATIONS};
    struct memory_storage *memory = calloc(1, sizeof *memory);

    ASSERT(memory);
    memory->storage =
        (struct storage){.driver = is_shared ? &shared : &local, .name = "memory", .state = memory};
    memory->now_s = time(NULL);
    return memory;
}

void memory_storage_free(struct memory_storage *memory)
{
    while (memory && memory->disks) {
        disk_remove(memory, memory->disks);
    }
    free(memory);
}

void memory_storage_visit(const struct memory_storage *memory, const struct digest *id,
                          void (*visit)(void *argument, enum copy_area area, uint64_t number,
                                        const struct disk_handle *files),
                          void *argument)
{
    for (const struct memory_disk *disk = memory->disks; disk; disk = disk->next) {
        for (unsigned i = 0; i < disk->version_count; i++) {
            if (digest_equal(&disk->id, id) && !disk->is_incoming &&
                disk->versions[i].is_finished) {
                visit(argument, disk->area, disk->versions[i].number, &disk->versions[i].files);
            }
        }
    }
}
