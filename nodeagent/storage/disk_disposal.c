#include "nodeagent/storage/disk_disposal.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"

#include <inttypes.h>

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
    /* Files whose writer is unknown are newer than none at all. */
    if (grounds->keeps_newer && (files->writer > recorded->writer || recorded->writer == 0)) {
        return false;
    }
    return files->move_era == grounds->era && files->writer <= grounds->generation;
}

static enum status set_aside(const struct disk_place *place, struct refusal *ret_refusal)
{
    TRY(disk_driver(place)->keep(place, KEPT_SET_ASIDE, ret_refusal));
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
    if (!grounds->lists_deleted_snapshots || number == 0 ||
        disk_order_has_snapshot(recorded, number)) {
        return false;
    }
    /* A rollback begins no era, so only a complete list shows what it has forgotten. */
    return era_of(number) != grounds->era ||
           (grounds->complete_from != 0 && number >= grounds->complete_from);
}

enum status disk_dispose_snapshots(const struct disk_place *place, uint64_t bound,
                                   const struct disk_order *recorded,
                                   const struct disposal_grounds *grounds,
                                   struct refusal *ret_refusal)
{
    struct stored_survey files;

    TRY(disk_driver(place)->survey(place, &files, ret_refusal));
    if (files.snapshot_count > SURVEY_SNAPSHOT_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "it has more than %d snapshots",
                      SURVEY_SNAPSHOT_COUNT_MAX);
    }
    for (unsigned i = 0; i < files.snapshot_count; i++) {
        const uint64_t number = files.snapshots[i];

        if (number < bound && snapshot_may_be_forgotten(number, recorded, grounds)) {
            TRY(disk_driver(place)->keep_snapshot(place, number, ret_refusal));
            log_event(LOG_WARNING, "disk-set-aside", "disk=%s snapshot=%" PRIu64,
                      hex_short(digest_view(&place->disk)).text, number);
        }
    }
    return disk_driver(place)->remove_snapshots(place, bound, recorded, ret_refusal);
}

enum status disk_dispose(const struct disk_place *place, const struct disk_order *recorded,
                         const struct disposal_grounds *grounds, struct refusal *ret_refusal)
{
    struct stored_survey files;

    TRY(disk_driver(place)->survey(place, &files, ret_refusal));
    (void)!disk_discard_incoming(place, NULL);
    if (!is_obsolete(&files, &recorded->state, grounds)) {
        return set_aside(place, ret_refusal);
    }
    if (grounds->keeps_files) {
        const enum status status = disk_driver(place)->keep(place, KEPT_DELETED, ret_refusal);

        /* On full storage this can fail, and then erasing is what frees space. */
        if (status != STATUS_FULL) {
            return status;
        }
    } else if (!grounds->is_deleted) {
        /* Only the recorded snapshots have moved with the disk. */
        TRY(disk_dispose_snapshots(place, UINT64_MAX, recorded, grounds, ret_refusal));
    }
    return disk_driver(place)->erase(place, ret_refusal);
}

enum status disk_make_way(const struct disk_place *place, struct refusal *ret_refusal)
{
    struct stored_survey files;

    /* The coordinator sends no disk to a node on which it knows of a copy. */
    TRY(disk_driver(place)->survey(place, &files, ret_refusal));
    return files.has_data ? set_aside(place, ret_refusal)
                          : disk_driver(place)->erase(place, ret_refusal);
}

enum status disk_check_import(const struct storage *pool, const struct disk_place *local,
                              const struct disk_order *recorded, uint64_t era, bool *ret_is_in_pool,
                              struct refusal *ret_refusal)
{
    const struct disk_place place = {.storage = pool, .disk = local->disk};
    struct stored_survey own, pooled;

    TRY(disk_driver(local)->survey(local, &own, ret_refusal));
    TRY(pool->driver->survey(&place, &pooled, ret_refusal));
    *ret_is_in_pool = pooled.exists;
    /* What a recovery has forgotten is of an earlier era, and is set aside. */
    if (pooled.writer > max_u64(own.writer, recorded->state.writer) &&
        era_of(pooled.writer) >= era) {
        return refuse(ret_refusal, REFUSAL_DISK_NEWER,
                      "the pool has a newer copy of its disk: see `tccpctl vm disk copies`");
    }
    return STATUS_OK;
}

enum status disk_discard_incoming(const struct disk_place *place, struct refusal *ret_refusal)
{
    const struct disk_place incoming = {place->storage, place->disk, .is_incoming = true};

    return disk_driver(place)->moves ? disk_driver(place)->erase(&incoming, ret_refusal)
                                     : STATUS_OK;
}

void disk_mark_moving(const struct disk_place *place, uint64_t generation)
{
    /* A disk without a mark counts as one of the first era. */
    if (era_of(generation) > 0 && place->storage && disk_driver(place)->moves) {
        (void)!disk_driver(place)->moves->mark(place, generation, NULL);
    }
}
