/*
 * A storage driver (nodeagent/storage/storage.h) that keeps disks in memory files, and can fail.
 * It is for one thread.
 */
#ifndef TCCP_TESTS_MEMORY_STORAGE_H
#define TCCP_TESTS_MEMORY_STORAGE_H

#include "nodeagent/storage/storage.h"

struct memory_disk;

struct memory_storage {
    struct storage storage;

    /* A test may change these at any time. */
    bool is_unavailable;
    /* Nothing can be created or copied, but files that are open still grow. */
    bool is_full;
    /* May be NULL. Each change asks this before it begins, between its steps and when it is done.
     * If it returns true, the change stops there with STATUS_IO. */
    bool (*fails)(void *argument, const char *operation);
    void *argument;
    time_t now_s;

    struct memory_disk *disks; /* private */
    uint64_t change_count;     /* private */
};

/* A shared one stands for a pool: it imports disks, and they never move. */
struct memory_storage *memory_storage_new(bool is_shared);
/* Accepts NULL. */
void memory_storage_free(struct memory_storage *memory);

/* Visits the disk's files and finished snapshots in every area but the incoming one, whether or not
 * the storage is available. The handle stays the storage's. */
void memory_storage_visit(const struct memory_storage *memory, const struct digest *id,
                          void (*visit)(void *argument, enum copy_area area, uint64_t number,
                                        const struct disk_handle *files),
                          void *argument);

#endif
