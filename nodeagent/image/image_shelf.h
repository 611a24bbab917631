/*
 * The files of the image cache: which there are, in which order they were used, and which has to
 * go. A whole blob is `DIGEST.TAG`, the beginning of one `DIGEST.TAG.part`. The caller locks.
 */
#ifndef TCCP_NODEAGENT_IMAGE_SHELF_H
#define TCCP_NODEAGENT_IMAGE_SHELF_H

#include "lib/base/refusal.h"
#include "lib/base/table.h"
#include "lib/base/text.h"

#include <sys/stat.h>

#define SHELF_PART_SUFFIX ".part"
enum {
    SHELF_TAG_SIZE = 16,
    SHELF_NAME_SIZE = HEX_SIZE(SHA256_SIZE) + HEX_SIZE(SHELF_TAG_SIZE) + sizeof SHELF_PART_SUFFIX,
};

struct shelf_name {
    char text[SHELF_NAME_SIZE]; /* zeroes behind its end */
};

/* What is remembered of a file whose content has been verified. */
struct hashed_file {
    struct stat info;
    struct digest verity;      /* All zeroes without fs-verity. */
    unsigned read_error_count; /* The cache's count at that time. */
};

struct shelf_file {
    struct shelf_name name;
    bool exists;
    uint64_t size;  /* bytes that it has, or is about to have */
    unsigned users; /* it is not removed to make room while there are any */

    /* The cache's own. */
    bool is_claimed; /* one user works on it, without the lock */
    bool is_hashed;  /* by this process, when it was as `hashed` says */
    struct hashed_file hashed;
    struct transfer_watch *watch; /* of the user that is downloading it, or NULL */
    unsigned failure_count;       /* of its downloads; the last one's words follow */
    enum status failure;
    struct refusal refusal;
};

struct shelf {
    int folder_fd;
    uint64_t size_max;
    struct table files; /* struct shelf_file, the least recently used first */
};

/* Takes over the files that are there, and removes what else is. */
WARN_UNUSED enum status shelf_open(struct shelf *shelf, const char *folder, uint64_t size_max);
void shelf_close(struct shelf *shelf);

/* Becomes a user of the file of that name, which need not exist. NULL without memory. */
struct shelf_file *shelf_take(struct shelf *shelf, const struct shelf_name *name);
/* Leaves it as the most recently used; what is beyond the bound goes now. */
void shelf_leave(struct shelf *shelf, struct shelf_file *file);

/* Deletes the file; its users keep the record. */
void shelf_discard(struct shelf *shelf, struct shelf_file *file);
/* Lets the file grow to `size`, at the cost of those that nobody uses. REFUSAL_NO_ROOM, and
 * nothing is deleted for it, where the file system would be left nearly full even so. */
WARN_UNUSED enum status shelf_reserve(struct shelf *shelf, struct shelf_file *file, uint64_t size,
                                      struct refusal *ret_refusal);
/* Takes its size from the file system again. */
void shelf_measure(struct shelf *shelf, struct shelf_file *file);

#endif
