/*
 * The file `log`, a ring of records, and in memory two more rings: the versions of blocks that the
 * records bring, and the spares. A position counts blocks since the layer began, and does not wrap.
 */
#ifndef TCCP_DISK_STORE_LOG_H
#define TCCP_DISK_STORE_LOG_H

#include "lib/disk/store_format.h"

#define STORE_NO_POSITION UINT64_MAX

/* Of one block. Its seal has a place only if it has no position. */
struct store_version {
    uint64_t block;
    uint64_t position; /* of its ciphertext in the log; STORE_NO_POSITION: that is in `data` */
    struct store_seal seal;
};

struct store_log_entry {
    struct store_version version;
    uint64_t record;  /* its position */
    uint64_t earlier; /* 1 + the number of the entry before it in its bucket, or 0 */
};

/* A point in each of the three rings, or an amount of each. */
struct store_rings {
    uint64_t blocks, entries, spares;
};

struct store_log {
    const struct store_files *files;
    struct store_layout layout;
    struct store_rings size;
    struct store_rings start, end; /* of the records that are not applied */
    struct store_history history;  /* at the end */
    bool has_discards;             /* as the next head will say */
    uint64_t discards_end; /* 1 + the number of the last entry that is a discarded block, or 0 */
    struct store_log_entry *entries;
    uint64_t *buckets; /* 1 + the number of the latest entry, or 0 */
    /* From start to end the places that chunks have left, to which the head in force or a record
     * still leads. The others are free. */
    uint64_t spares[STORE_SPARES_MAX];
};

/* Of a zeroed log, which is to be freed even if it fails. Empty, after that head. */
WARN_UNUSED enum status store_log_init(struct store_log *log, const struct store_files *files,
                                       const struct store_head *head);
void store_log_free(struct store_log *log);
/* Forgets all records. */
void store_log_rewind(struct store_log *log, const struct store_head *head);
/* The head that follows all records, but for its number and root. */
void store_log_next_head(const struct store_log *log, struct store_head *ret_head);

/* At most the ring's number of blocks, around its end if need be. */
WARN_UNUSED enum status store_log_read(const struct store_log *log, uint64_t position,
                                       uint8_t *ret_data, size_t count);
/* At the end, where there has to be room. The end stays where it is. */
WARN_UNUSED enum status store_log_write(const struct store_log *log, const uint8_t *data,
                                        size_t count);

/* The most that a record takes. */
struct store_rings store_log_need(const struct store_record *record);
struct store_rings store_log_used(const struct store_log *log);
bool store_log_has_room(const struct store_log *log, struct store_rings need);
/* Whether an empty one has. */
bool store_log_can_hold(const struct store_log *log, struct store_rings need);

/* Where the chunks of the next record lie, for which there has to be room. */
void store_log_places(const struct store_log *log, const struct store_record *record,
                      uint64_t *ret_places);
/* Takes in the record that lies at the end. */
void store_log_add(struct store_log *log, const struct store_record *record);
/* number: from start to before the end. */
const struct store_log_entry *store_log_at(const struct store_log *log, uint64_t number);
/* A block's latest version among the records; NULL if it has none. */
const struct store_version *store_log_find(const struct store_log *log, uint64_t block);
/* The same of those versions that have a place in `data`. */
const struct store_version *store_log_find_placed(const struct store_log *log, uint64_t block);

#endif
