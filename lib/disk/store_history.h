/* What a layer's records add up to, and whether it is taken (docs/internals/disk-engine.md,
 * "Opening"). */
#ifndef TCCP_DISK_STORE_HISTORY_H
#define TCCP_DISK_STORE_HISTORY_H

#include "lib/disk/store_keys.h"

struct store_writer {
    uint64_t number; /* 0: none */
    struct store_key_id key;
};

/* All zeroes before the first record. */
struct store_history {
    struct digest link;         /* the last record's MAC */
    struct store_writer marked; /* of the last mark */
    struct store_writer author; /* of the last write */
    uint64_t sequence;          /* of the last write */
    uint64_t base_sequence;     /* the state on which the author began */
    struct digest base_chain;
};

/* The next record, by its MAC. */
void store_history_add_mark(struct store_history *history, const struct digest *mac,
                            uint64_t writer);
void store_history_add_write(struct store_history *history, const struct digest *mac,
                             uint64_t sequence);

/* Where it ends, not closed; the writer is that of the last mark. */
struct disk_state store_history_state(const struct store_history *history);
/* Whether it ends with that sequence and chain. */
bool store_history_is_at(const struct store_history *history, const struct disk_state *state);

/* STATUS_OK, or refused as DISK_OLDER or DISK_NEWER. */
WARN_UNUSED enum status store_history_judge(const struct store_history *history,
                                            const struct disk_state *remembered,
                                            struct refusal *ret_refusal);

#endif
