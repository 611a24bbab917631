#include "nodeagent/storage/disk_disposal.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "nodeagent/storage/disk_storage.h"

static bool is_obsolete(const struct stored_survey *files, const struct disk_state *recorded,
                        const struct disposal_grounds *grounds)
{
    /* A detached disk keeps its writer when it moves. After a forgotten move, what looks like a
     * stale copy can be the only one. Older coordinators do not say which copies are stale. */
    const bool may_be_only_copy = grounds->lists_deleted_snapshots && !grounds->is_deleted &&
                                  era_of(files->writer) != grounds->era;

    if (!files->has_data ||
        (files->writer != 0 && files->writer == recorded->writer && !may_be_only_copy)) {
        return true;
    }
    /* A restored state repeats the orders of its time, and the files may be younger. */
    if (era_of(grounds->generation) != grounds->era) {
        return false;
    }
    /* Whoever deletes a disk that was never opened does not expect it to hold anything. */
    if (grounds->is_deleted && recorded->writer != 0) {
        return true;
    }
    if (grounds->keeps_newer && files->writer > recorded->writer) {
        return false;
    }
    return files->move_era == grounds->era && files->writer <= grounds->generation;
}

static enum status set_aside(const struct disk_place *place, struct refusal *ret_refusal)
{
    TRY(disk_storage_keep(place, KEPT_SET_ASIDE, ret_refusal));
    log_event(LOG_WARNING, "disk-set-aside", "disk=%s", hex_short(digest_view(&place->disk)).text);
    return STATUS_OK;
}

static bool snapshot_may_be_forgotten(uint64_t number, const struct disk_order *recorded,
                                      const struct disposal_grounds *grounds)
{
    for (unsigned i = 0; i < grounds->deleted_count; i++) {
        if (grounds->deleted_snapshots[i] == number) {
            return false;
        }
    }
    return grounds->lists_deleted_snapshots && number != 0 && era_of(number) != grounds->era &&
           !disk_order_has_snapshot(recorded, number);
}

enum status disk_dispose_snapshots(const struct disk_place *place, uint64_t bound,
                                   const struct disk_order *recorded,
                                   const struct disposal_grounds *grounds,
                                   struct refusal *ret_refusal)
{
    struct stored_survey files;

    TRY(disk_storage_survey(place, &files, ret_refusal));
    if (files.snapshot_count > SURVEY_SNAPSHOT_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "it has more than %d snapshots",
                      SURVEY_SNAPSHOT_COUNT_MAX);
    }
    for (unsigned i = 0; i < files.snapshot_count; i++) {
        const uint64_t number = files.snapshots[i];

        if (number < bound && snapshot_may_be_forgotten(number, recorded, grounds)) {
            TRY(disk_storage_keep_snapshot(place, number, ret_refusal));
        }
    }
    return disk_storage_tidy(place, bound, recorded, ret_refusal);
}

enum status disk_dispose(const struct disk_place *place, const struct disk_order *recorded,
                         const struct disposal_grounds *grounds, struct refusal *ret_refusal)
{
    struct stored_survey files;

    TRY(disk_storage_survey(place, &files, ret_refusal));
    disk_discard_incoming(place);
    if (!is_obsolete(&files, &recorded->state, grounds)) {
        return set_aside(place, ret_refusal);
    }
    if (grounds->keeps_files) {
        const enum status status = disk_storage_keep(place, KEPT_DELETED, ret_refusal);

        /* On a full file system the move can fail, and then erasing is what frees space. A pool
         * never gives up a kept disk for space, so there the coordinator asks again. */
        if (status != STATUS_FULL || place->pool) {
            return status;
        }
    } else if (!grounds->is_deleted) {
        /* Only the recorded snapshots have moved with the disk. */
        TRY(disk_dispose_snapshots(place, UINT64_MAX, recorded, grounds, ret_refusal));
    }
    return disk_storage_erase(place, ret_refusal);
}

enum status disk_make_way(const struct disk_place *place, struct refusal *ret_refusal)
{
    struct stored_survey files;

    /* The coordinator sends no disk to a node on which it knows of a copy. */
    TRY(disk_storage_survey(place, &files, ret_refusal));
    return files.has_data ? set_aside(place, ret_refusal) : disk_storage_erase(place, ret_refusal);
}

void disk_discard_incoming(const struct disk_place *place)
{
    OWN(fd) int all = place->folder ? open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    OWN(fd) int incoming = disk_subdirectory_open(all, DISK_INCOMING_DIRECTORY, false);

    (void)kept_directory_erase(incoming, &place->disk, &(uint64_t){0});
}

void disk_mark_moving(const struct disk_place *place, uint64_t generation)
{
    OWN(fd) int all = -1, own = -1;
    struct refusal refusal;

    /* A directory without a mark counts as one of the first era. */
    if (era_of(generation) > 0 && place->folder &&
        disk_folder_find(place, &all, &own, &refusal) == STATUS_OK && own >= 0) {
        (void)disk_move_mark_create(own, generation);
    }
}
