/* The bytes of heads, records and pages (docs/internals/disk-engine.md, "Files"). They stay
 * readable for ever. */
#ifndef TCCP_DISK_STORE_FORMAT_H
#define TCCP_DISK_STORE_FORMAT_H

#include "lib/disk/store_history.h"

enum {
    STORE_VERSION = 1,
    STORE_VERSION_DISCARDS = 2, /* The tree may hold the seals of discarded blocks. */
    STORE_HEAD_PLACES = 2,      /* the first blocks of the file `tree` */
    STORE_LOG_BLOCKS_MIN = 16,
    STORE_LOG_BLOCKS_MAX = 65536,
    STORE_WRITE_BLOCKS_MAX = STORE_WRITE_SIZE_MAX / STORE_BLOCK_SIZE,
    STORE_HEADER_BLOCKS_MAX = 2, /* of a record */
    STORE_CHUNK_BLOCKS_MIN = 2,
    STORE_CHUNK_BLOCKS_MAX = 16,
    STORE_SPARES_MAX = 384,
    STORE_SPARE_BLOCKS_MAX = STORE_SPARES_MAX * STORE_CHUNK_BLOCKS_MAX,
    STORE_SEAL_SIZE = 48,      /* bytes */
    STORE_REFERENCE_SIZE = 40, /* bytes */
    STORE_LEAF_SLOTS = STORE_BLOCK_SIZE / STORE_SEAL_SIZE,
    STORE_PAGE_SLOTS = STORE_BLOCK_SIZE / STORE_REFERENCE_SIZE, /* of those above the leaves */
};
#define STORE_BLOCK_COUNT (STORE_SIZE_MAX / STORE_BLOCK_SIZE)
#define STORE_PLACE_COUNT (STORE_BLOCK_COUNT + STORE_SPARE_BLOCKS_MAX)
/* Of sequences, positions and heads' numbers that are read, so that counting on never wraps. */
#define STORE_NUMBER_MAX (UINT64_C(1) << 62)

/*
 * What follows from the log's length. A chunk is so many blocks, aligned, that have their places
 * side by side. The file `data` begins with the first spares; then each block has its home.
 */
struct store_layout {
    size_t chunk_blocks, spare_count;
};

struct store_layout store_layout_of(uint64_t log_blocks);
/* A block's place until its chunk is written a second time. */
uint64_t store_home(const struct store_layout *layout, uint64_t block);

/* To a page of the tree. */
struct store_reference {
    struct digest digest; /* zeroes: nothing below it was ever written */
    bool second_place;
};

/* What data, leaves and tree hold, and where the log goes on from there. */
struct store_head {
    bool has_discards; /* It has STORE_VERSION_DISCARDS. */
    uint64_t number;   /* counts heads, from 0 */
    uint64_t log_blocks;
    uint64_t position; /* in the log, of the first record that is not applied */
    struct store_history history;
    struct store_reference root;
    struct digest vouched; /* the MAC of a record in the log that was durable before this head */
    uint64_t spares[STORE_SPARES_MAX]; /* free places of chunks, in the order of their use */
};

/* Fills a block. */
void store_head_pack(const struct store_keys *keys, const struct store_head *head,
                     uint8_t *ret_block);
/* STATUS_NOT_FOUND: the MAC does not hold. STATUS_UNSUPPORTED, STATUS_MALFORMED: it does. */
WARN_UNUSED enum status store_head_parse(const struct store_keys *keys, struct view block,
                                         struct store_head *ret_head);
/* The same without checking the MAC, for a reader that has no key and trusts nothing. */
WARN_UNUSED enum status store_head_peek(struct view block, struct store_head *ret_head);
/* The MAC that belongs at the beginning of this block. */
struct digest store_head_mac(const struct store_keys *keys, const uint8_t *head);

enum store_record_kind { STORE_RECORD_MARK = 1, STORE_RECORD_WRITE = 2, STORE_RECORD_DISCARD = 3 };

/* A record's header. The blocks of a write that fill no chunk follow it in the log. */
struct store_record {
    enum store_record_kind kind;
    struct digest mac;
    /* Of a mark: */
    uint64_t writer;
    struct view salt;
    /* Of a write, and of a discard, which covers only whole chunks and has no tags: */
    uint64_t sequence;
    uint64_t synced; /* the sequence up to which all was durable before it */
    uint64_t first_block;
    size_t block_count;
    struct view tags;
    /* By store_record_divide(): the blocks before the first whole chunk, and those in such. */
    size_t lead_blocks, placed_blocks, chunk_count;
    /* The place that each chunk leaves for the next spare. A discarded chunk keeps this place. */
    uint64_t left[STORE_WRITE_BLOCKS_MAX / STORE_CHUNK_BLOCKS_MIN];
};
/* In `left`: nothing of the chunk was written before, and it goes to its home. */
#define STORE_NO_PLACE UINT64_MAX

/* Of a write that has its first block and a count of at most STORE_WRITE_BLOCKS_MAX. */
void store_record_divide(struct store_record *record, const struct store_layout *layout);
/* Whether its block of this index lies in a whole chunk, and so not in the log. */
bool store_record_places(const struct store_record *record, size_t index);
size_t store_header_blocks(const struct store_record *record);
/* All that it takes in the log. */
size_t store_record_blocks(const struct store_record *record);
/* Fills the header's blocks, and the record's MAC. before: what the record follows. */
void store_record_pack(const struct store_keys *keys, const struct store_history *before,
                       struct store_record *record, uint8_t *ret_header);
/* bytes: what lies in the log from there on; the record points into them. Statuses as of a head. */
WARN_UNUSED enum status store_record_parse(const struct store_keys *keys,
                                           const struct store_layout *layout,
                                           const struct store_history *before, struct view bytes,
                                           struct store_record *ret_record);
/* As store_head_peek(). */
WARN_UNUSED enum status store_record_peek(const struct store_layout *layout,
                                          const struct store_history *before, struct view bytes,
                                          struct store_record *ret_record);
/* The MAC that belongs at the beginning of these bytes. STATUS_NOT_FOUND: they are too few. */
WARN_UNUSED enum status store_record_mac(const struct store_keys *keys, const struct digest *link,
                                         struct view bytes, struct digest *ret_mac);

/*
 * False for a block that reads as zeroes. One that was never written has no sequence and no key.
 * One that was discarded has a sequence and keeps its place, because its home may be in use by
 * another chunk, but it has no key either.
 */
bool store_seal_has_data(const struct store_seal *seal);

/* The slots of a page whose digest holds: seals in a leaf, references in the others. */
struct store_seal store_page_seal(const uint8_t *page, size_t slot);
void store_page_set_seal(uint8_t *page, size_t slot, const struct store_seal *seal);
struct store_reference store_page_reference(const uint8_t *page, size_t slot);
void store_page_set_reference(uint8_t *page, size_t slot, const struct store_reference *reference);

#endif
