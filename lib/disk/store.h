/*
 * SANS-IO. One layer of a disk that lasts: blocks, encrypted and authenticated, in files that
 * anybody may read, change or put back (docs/internals/disk-engine.md). Only files that agree with
 * the state which the coordinator remembers are taken.
 *
 *     store_open --> opened --store_begin--> writing --store_close--> closed
 *                    (reads)                    ^-----store_go_on-------'
 *
 * No write is begun but while it is writing, and only inside a call.
 */
#ifndef TCCP_DISK_STORE_H
#define TCCP_DISK_STORE_H

#include "lib/base/refusal.h"
#include "lib/protocol/types/disk_state.h"

enum {
    STORE_BLOCK_SIZE = 4096, /* bytes; also what offsets, sizes and buffers of files align to */
    STORE_WRITE_SIZE_MAX = 1 << 20, /* bytes of one store_write() */
    STORE_LOG_SIZE_USUAL = 32 << 20,
    STORE_KEY_SIZE = 32,
    STORE_SALT_SIZE = 16,
};
#define STORE_SIZE_MAX (2 * DISK_SIZE_MAX) /* bytes that can be addressed */

enum store_file { STORE_FILE_DATA, STORE_FILE_LEAVES, STORE_FILE_TREE, STORE_FILE_LOG };
enum { STORE_FILE_COUNT = STORE_FILE_LOG + 1 };
/* "data", "leaves", "tree", "log". */
const char *store_file_name(enum store_file file);

/* One block of one of the files. */
struct store_place {
    enum store_file file;
    uint64_t block;
};

/* Sparse files: what was never written reads as zeroes, also beyond their ends. STATUS_IO; of
 * write and sync also STATUS_FULL. A write that fails may have been done in any part. */
struct store_files {
    enum status (*read)(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                        size_t size);
    enum status (*write)(void *argument, enum store_file file, uint64_t offset, const void *data,
                         size_t size);
    enum status (*sync)(void *argument, enum store_file file);
    void *argument;
    /* NULL, or writes may reach the files after their calls, and this waits for all of them. Reads
     * see them at once. One that does not get there is kept, and fails this; it may be repeated. */
    enum status (*drain)(void *argument);
    /* May be NULL. Just this is about to be read. */
    void (*foresee)(void *argument, enum store_file file, uint64_t offset, size_t size);
    /* May be NULL. These bytes of `data` are not needed any more, so their space may be freed. Any
     * part of them may read as zeroes afterwards. */
    void (*punch)(void *argument, uint64_t offset, size_t size);
    /*
     * Both may be NULL. The first begins a background sync of some files (bit `1 << file` for
     * each). It covers the writes before this call, and later ones go on. The second returns
     * STATUS_OK once all that were begun have ended, or else STATUS_BUSY if it must not wait. Any
     * other result means that sync() has to do the work. If a background sync loses writes, no
     * sync() succeeds after it began.
     */
    void (*sync_begin)(void *argument, unsigned files);
    enum status (*sync_end)(void *argument, bool may_wait);
    /*
     * Both may be NULL. Files that several nodes reach can have a lock, which store_open() takes.
     * That returns STATUS_BUSY if another writer has it, unless it is to fence that writer off for
     * good. Whoever has closed the store may unlock, and has to open the files again to go on.
     */
    enum status (*lock)(void *argument, bool fences);
    void (*unlock)(void *argument);
};

struct store_config {
    struct store_files files;
    struct view key; /* of the layer; STORE_KEY_SIZE bytes, copied */
    struct disk_state remembered;
    /* Bytes, of a layer that is new; 0: the usual. Brought to between 64 KiB and 256 MiB. One below
     * 2 MiB is for tests: a write that it cannot hold is STATUS_TOO_LARGE. */
    uint64_t log_size;
};

struct store;

/*
 * Takes the remembered state; or, where that is not closed, a later one by the remembered writer.
 * Empty files are the state of sequence 0. What it takes is durable when this returns. Refusals:
 * DISK_OLDER, DISK_NEWER, DISK_CHANGED. *ret_found: with the first two the state that the files are
 * in, closed, which an opening would take if it were remembered; otherwise zeroes.
 * STATUS_UNSUPPORTED: the files are of a later format.
 */
WARN_UNUSED enum status store_open(const struct store_config *config, struct store **ret_store,
                                   struct disk_state *ret_found, struct refusal *ret_refusal);
/* Writes nothing. NULL is fine. */
void store_free(struct store *store);
DEFINE_OWN_POINTER(store, store_free)

/* As far as it is durable. Before store_begin() its writer is the remembered one. Only writes raise
 * the sequence, and one that fails leaves a gap. Closed only by store_close(). */
struct disk_state store_state(const struct store *store);

/* Marks the files, durably, as this writer's. Only after the coordinator has committed the state
 * with it. salt: fresh. STATUS_CONFLICT: they have had that writer, or a later one. One that
 * fails may be tried again. A store that is writing or closed may begin anew, as a later writer. */
WARN_UNUSED enum status store_begin(struct store *store, uint64_t writer,
                                    const uint8_t salt[STORE_SALT_SIZE]);

/* Offsets and sizes are multiples of STORE_BLOCK_SIZE. What was never written reads as zeroes.
 * STATUS_UNTRUSTED: a block is not what was written. The caller's buffers need no alignment. */
WARN_UNUSED enum status store_read(struct store *store, uint64_t offset, void *ret_data,
                                   size_t size);
/* Tells the files what that store_read() will ask of them. */
void store_foresee(struct store *store, uint64_t offset, size_t size);
/* Tells the files which leaves of the tree a read or a write of these bytes will need. Call it for
 * all waiting requests before store_foresee(), which has to wait for the leaves. */
void store_foresee_leaves(struct store *store, uint64_t offset, size_t size, bool is_write);
/* After a crash it is there whole or not at all. One that fails (STATUS_FULL, STATUS_IO) costs no
 * other, and may be tried again. STATUS_DENIED: the store is not writing. */
WARN_UNUSED enum status store_write(struct store *store, uint64_t offset, struct view data);
/* While this is on, writes leave a sixteenth of the log free. If the log cannot be applied, as on a
 * full file system, that room remains for the writes that are made with it off. */
void store_keep_reserve(struct store *store, bool is_on);
/*
 * Makes the whole chunks in this range read as zeroes, and leaves its other blocks as they are. It
 * is a write in every other respect, including the limit on its size. The files then need version 2
 * of the format.
 */
WARN_UNUSED enum status store_discard(struct store *store, uint64_t offset, size_t size);
/* Whether discarded chunks still take space. Later writes free it, and so does store_reclaim(). */
bool store_can_reclaim(const struct store *store);
/* Frees that space by applying the whole log. It fails as store_write() does. */
WARN_UNUSED enum status store_reclaim(struct store *store);
/* Applies the whole log, and makes both heads say so. An increment (store_changes.h) then repeats
 * nothing that the one before it has. It fails as store_write() does. */
WARN_UNUSED enum status store_settle(struct store *store);
/* May be tried again. But once a sync has failed nobody knows what the files hold:
 * store_is_broken(). */
WARN_UNUSED enum status store_flush(struct store *store);
/* A flush of the writes so far, during which all other calls may be made. store_flush_end() returns
 * STATUS_BUSY while the files are at work, and then what store_flush() would. */
void store_flush_begin(struct store *store);
WARN_UNUSED enum status store_flush_end(struct store *store);
/* Every call but store_state() and store_free() fails; another store may open the files. */
bool store_is_broken(const struct store *store);

/* Flushes, and takes no more writes: its state is closed. Quick, for a guest may wait for it. Only
 * this, not a flush, makes sure that a write which failed does not turn up after that state. */
WARN_UNUSED enum status store_close(struct store *store);
/* The same writer goes on. The files are not looked at: where another may have taken them since
 * store_close(), a store_open() with the closed state has to succeed first. */
void store_go_on(struct store *store);

#endif
