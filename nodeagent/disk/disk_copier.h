/*
 * Lies between a store and its files, and has the one copy of them that there may be.
 * disk_client.h says what the requests do. A copy that fails never fails a call of the store.
 */
#ifndef TCCP_NODEAGENT_DISK_COPIER_H
#define TCCP_NODEAGENT_DISK_COPIER_H

#include "nodeagent/disk/disk_control.h"
#include "nodeagent/disk/disk_mirror.h"

struct disk_copier {
    struct disk_files *files; /* the store's */
    struct disk_copy copy;
    struct disk_mirror *mirror; /* NULL: nothing is copied to `target` */
    struct disk_files target;
};

/* What the store is to be given in the place of `files`. The result refers to both. */
struct store_files disk_copier_init(struct disk_copier *copier, struct disk_files *files);

/* Takes the descriptors when it succeeds. STATUS_BUSY; STATUS_EXISTS: they are not empty. */
WARN_UNUSED enum status disk_copier_copy(struct disk_copier *copier,
                                         const int fds[STORE_FILE_COUNT]);
bool disk_copier_may_cut(const struct disk_copier *copier);
/* The store is closed. The copy is over, and durable unless this fails. */
WARN_UNUSED enum status disk_copier_cut(struct disk_copier *copier);
/* Also frees all that it holds. */
void disk_copier_cancel(struct disk_copier *copier);

/* disk_copier_step() is due without any event. */
bool disk_copier_has_work(const struct disk_copier *copier);
/* A bounded part of the copy; nothing where there is none. */
void disk_copier_step(struct disk_copier *copier);

#endif
