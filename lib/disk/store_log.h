/*
 * The file `log`, a ring of records, and in memory what each of its blocks holds. A position counts
 * blocks since the layer began, and does not wrap.
 */
#ifndef TCCP_DISK_STORE_LOG_H
#define TCCP_DISK_STORE_LOG_H

#include "lib/disk/store_format.h"

#define STORE_NO_BLOCK UINT64_MAX

struct store_log_entry {
    uint64_t block; /* of the disk; STORE_NO_BLOCK in a record's header */
    struct store_seal seal;
    uint64_t earlier; /* 1 + the position of the entry before it in its bucket, or 0 */
};

struct store_log {
    const struct store_files *files;
    uint64_t blocks;
    uint64_t start, end;          /* the positions of the records that are not applied */
    struct store_history history; /* at the end */
    struct store_log_entry *entries;
    uint64_t *buckets; /* 1 + the position of the latest entry, or 0 */
};

/* Of a zeroed log, which is to be freed even if it fails. Empty, after that head. */
WARN_UNUSED enum status store_log_init(struct store_log *log, const struct store_files *files,
                                       const struct store_head *head);
void store_log_free(struct store_log *log);
/* Forgets all records. */
void store_log_rewind(struct store_log *log, const struct store_head *head);

/* At most the ring's number of blocks, around its end if need be. */
WARN_UNUSED enum status store_log_read(const struct store_log *log, uint64_t position,
                                       uint8_t *ret_data, size_t count);
/* At the end, where there has to be room. The end stays where it is. */
WARN_UNUSED enum status store_log_write(const struct store_log *log, const uint8_t *data,
                                        size_t count);
/* In blocks. */
uint64_t store_log_room(const struct store_log *log);

/* Takes in the record that lies at the end. */
void store_log_add(struct store_log *log, const struct store_record *record);
/* position: from start to before the end. */
const struct store_log_entry *store_log_at(const struct store_log *log, uint64_t position);
/* Where the record begins that has its ciphertext at this position. */
uint64_t store_log_record_of(const struct store_log *log, uint64_t position);
/* Where the latest version of a block lies, if in the log. */
bool store_log_find(const struct store_log *log, uint64_t block, uint64_t *ret_position);

#endif
