/*
 * Where persistent disks are stored, and the table of operations that each kind of storage has
 * (docs/adr/0101-disk-copies.md). All operations block, and any thread may call them.
 *
 * Invariants:
 * - Storage is the operator's, so what it returns is not trusted. Only the disk engine can verify a
 *   disk's contents.
 * - A change is durable when its operation returns STATUS_OK, and the operation can be repeated
 *   after an interruption at any point.
 * - Storage that cannot be reached is refused with STORAGE_UNAVAILABLE. It never looks empty.
 * - Only disk_disposal.h decides to erase or keep a disk or a snapshot.
 * - Customers read the refusals, so these name no path, pool or address.
 *
 * tests/unit/nodeagent/storage/test_contract.c holds every driver to this.
 */
#ifndef TCCP_NODEAGENT_STORAGE_H
#define TCCP_NODEAGENT_STORAGE_H

#include "lib/protocol/disk/storage_space.h"
#include "lib/protocol/disk/stored_copy.h"
#include "nodeagent/storage/copy_loop.h"
#include "nodeagent/storage/disk_survey.h"
#include "nodeagent/storage/storage_mark.h"
#include "nodeagent/storage/thin_snapshot.h"

#include <time.h>

/* A driver's header has the function that makes one. */
struct storage {
    const struct storage_driver *driver; /* NULL: the node has no such storage */
    const char *name;                    /* as the operator has configured it */
    const char *path;                    /* These two belong to the driver. */
    void *state;
};

struct disk_place {
    const struct storage *storage; /* NULL: this node does not reach the disk */
    struct digest disk;            /* A boot disk has the id of its VM. */
    bool is_incoming;              /* See struct storage_moves. */
};

enum disk_opening {
    DISK_FILES_EXISTING,
    DISK_FILES_ANY, /* What is missing is created. */
    DISK_FILES_NEW, /* Nothing may exist yet. */
};

/* The small records beside a disk: label_file.h and lib/protocol/disk/disk_keys.h. */
enum disk_record { DISK_RECORD_LABEL, DISK_RECORD_KEYS, DISK_RECORD_COUNT };
enum { DISK_RECORD_SIZE_MAX = 256 << 10 }; /* bytes */

enum kept_reason {
    KEPT_DELETED,   /* It is erased after DISK_KEPT_DAYS, or when space is short. */
    KEPT_SET_ASIDE, /* It may be the only copy, so the node never erases it by itself. */
};

struct kept_sweep {
    bool has_listed;
    unsigned expired_count, displaced_count;
};

struct copy_page {
    size_t count;
    bool has_more;
    struct stored_copy copies[STORED_COPY_PAGE_COUNT];
};

typedef enum status (*storage_fill)(void *argument, const struct copy_sink *sink);
typedef void (*storage_on_label)(void *argument, const struct digest *disk, time_t written_s,
                                 struct view record);

/*
 * What a storage needs so that its disks can move to another node's. A copy is written to a place
 * that `is_incoming`, where nothing lists or uses it, and `erase` discards it.
 */
struct storage_moves {
    /* Records that the disk is one of the two copies of the move at this generation. */
    WARN_UNUSED enum status (*mark)(const struct disk_place *place, uint64_t generation,
                                    struct refusal *ret_refusal);
    /* STATUS_NOT_FOUND: the disk has no such mark. */
    WARN_UNUSED enum status (*find_mark)(const struct disk_place *place, uint64_t generation,
                                         struct refusal *ret_refusal);
    /* Makes the incoming copy the disk, in one step. Call disk_make_way() first. */
    WARN_UNUSED enum status (*install)(const struct disk_place *place, struct refusal *ret_refusal);
};

/*
 * `number` names a snapshot, and 0 the disk itself. Any operation may return STATUS_FULL or
 * STATUS_IO, or refuse with DISK_MISSING. One that copies returns STATUS_CLOSED if it is cancelled.
 */
struct storage_driver {
    /* The disk engine has the storage itself cut a running VM's snapshot, instead of copying into
     * the empty files that `open` has created under its number. */
    bool cuts_snapshots;
    const struct storage_moves *moves; /* NULL: its disks are shared, and never move. */

    /* --- one disk --- */

    WARN_UNUSED enum status (*open)(const struct disk_place *place, uint64_t number,
                                    enum disk_opening opening, struct disk_handle *ret_handle,
                                    struct refusal *ret_refusal);
    WARN_UNUSED enum status (*open_read_only)(const struct disk_place *place, uint64_t number,
                                              struct disk_handle *ret_handle,
                                              struct refusal *ret_refusal);
    /* Opens a thin snapshot for reading if it is to exist, and otherwise for its cut. It is not
     * durable, and ends when the disk is opened for writing or restored. Other operations only
     * remove it. STATUS_NOT_FOUND: there is none. May be NULL. */
    WARN_UNUSED enum status (*open_thin)(const struct disk_place *place, uint64_t number,
                                         enum disk_opening opening, struct thin_snapshot *ret_thin,
                                         struct refusal *ret_refusal);
    /* Takes a snapshot of a disk that nobody writes. A finished one stays as it is, because the
     * disk may have changed since. STATUS_BUSY: another node still has the disk. */
    WARN_UNUSED enum status (*snapshot)(const struct disk_place *place, uint64_t number,
                                        struct disk_copying *copying, struct refusal *ret_refusal);
    /* Refuses with STORAGE_UNAVAILABLE if a restore of this open snapshot would run out of space.
     * May be NULL. */
    WARN_UNUSED enum status (*check_space)(const struct disk_place *place,
                                           const struct disk_handle *snapshot,
                                           struct refusal *ret_refusal);
    /* Replaces the disk's contents, unless the snapshot is missing. */
    WARN_UNUSED enum status (*restore)(const struct disk_place *place, uint64_t number,
                                       struct disk_copying *copying, struct refusal *ret_refusal);
    /* Empties the disk, and has `fill` write its new contents, in any order. Its snapshots stay. */
    WARN_UNUSED enum status (*rewrite)(const struct disk_place *place, storage_fill fill,
                                       void *argument, struct disk_copying *copying,
                                       struct refusal *ret_refusal);
    /* Replaces a record whole. STATUS_NOT_FOUND: the disk does not exist. */
    WARN_UNUSED enum status (*write_record)(const struct disk_place *place, enum disk_record record,
                                            struct view content);
    /* A record that does not exist is empty. */
    WARN_UNUSED enum status (*read_record)(const struct disk_place *place, enum disk_record record,
                                           struct bytes *ret_content, struct refusal *ret_refusal);
    /* Copies a local disk that nobody writes, with the order's snapshots and its keys, into this
     * storage. It does nothing if the copy of this move is complete, and sets aside a disk that is
     * in the way. STATUS_BUSY: try again. May be NULL. */
    WARN_UNUSED enum status (*import)(const struct storage *storage, const struct disk_place *local,
                                      const struct disk_order *order, uint64_t move_number,
                                      struct disk_copying *copying, struct refusal *ret_refusal);

    /* --- the end of a disk: these succeed if it does not exist --- */

    /* An error never makes a disk look emptier than it is. */
    WARN_UNUSED enum status (*survey)(const struct disk_place *place,
                                      struct stored_survey *ret_survey,
                                      struct refusal *ret_refusal);
    /* Removes the snapshots below `bound` that `kept` does not list. */
    WARN_UNUSED enum status (*remove_snapshots)(const struct disk_place *place, uint64_t bound,
                                                const struct disk_order *kept,
                                                struct refusal *ret_refusal);
    /* Removes the disk with its snapshots and records. */
    WARN_UNUSED enum status (*erase)(const struct disk_place *place, struct refusal *ret_refusal);
    /* Takes the disk out of use, so that it can only be rescued. It replaces no earlier copy. */
    WARN_UNUSED enum status (*keep)(const struct disk_place *place, enum kept_reason reason,
                                    struct refusal *ret_refusal);
    /* Sets a copy of an existing snapshot aside, as a disk of its own. */
    WARN_UNUSED enum status (*keep_snapshot)(const struct disk_place *place, uint64_t number,
                                             struct refusal *ret_refusal);

    /* --- all copies: a copy is read or discarded only while it has the id that was listed --- */

    /* Lists the copies of the next disks whose ids are greater than `after`. STATUS_BUSY: a copy
     * has moved meanwhile, and the page may lack it. */
    WARN_UNUSED enum status (*list)(const struct storage *storage, const struct digest *after,
                                    struct copy_page *ret_page, struct refusal *ret_refusal);
    /* Reads the first data at or after the piece's offset, from one of the files in stored_copy.h.
     * `rank` is 0 for the disk itself, 1 for its newest snapshot, and so on. */
    WARN_UNUSED enum status (*read_copy)(const struct storage *storage,
                                         const struct stored_copy *copy, unsigned rank,
                                         unsigned file, struct copy_piece *piece,
                                         struct refusal *ret_refusal);
    /* Moves the copy among the deleted disks. */
    WARN_UNUSED enum status (*discard_copy)(const struct storage *storage,
                                            const struct stored_copy *copy,
                                            struct refusal *ret_refusal);
    /* Reports the labels of the disks in use, as far as it can read them. */
    void (*find_labels)(const struct storage *storage, storage_on_label found, void *argument);
    /* Erases the deleted disks that have expired or have to give way. Unless it `is_due`, it lists
     * them only if space is short. */
    struct kept_sweep (*sweep)(const struct storage *storage, time_t now_s, bool is_due);

    /* --- the storage itself --- */

    /* Finds out whether it can be used. Holding one of the known files may prove that it is the
     * right one. It sets the space in any case. One thread calls this. */
    WARN_UNUSED enum status (*check)(const struct storage *storage, const struct known_file *known,
                                     size_t known_count, struct directory_space *ret_space,
                                     struct refusal *ret_refusal);
    /* Logs the result of a check for the operator. `problem` is NULL after a success. */
    void (*log_check)(const struct storage *storage, enum storage_role role, const char *event,
                      const char *problem);
};

static inline const struct storage_driver *disk_driver(const struct disk_place *place)
{
    return place->storage->driver;
}

#endif
