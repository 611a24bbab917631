/*
 * The seeds of earlier epochs, as the state keeps them. The list has one item for each, the oldest
 * first:
 *
 *     u64 epoch | the seed, sealed to the current tc_kem
 *
 * Invariants:
 * - An earlier seed only opens things: tickets, vTPMs, closed nodes' volumes and a handed-over
 * state. It never signs, and no signature by it is accepted from a node, a member or a user.
 * - A rotation drops no seed, because nobody knows which volumes still need it.
 */
#ifndef TCCP_TCD_FORMER_SEEDS_H
#define TCCP_TCD_FORMER_SEEDS_H

#include "lib/perimeter/epoch.h"
#include "tcd/keys/authority.h"

enum {
    FORMER_SEED_SIZE = sizeof(uint64_t) + CLUSTER_SEED_SIZE + HPKE_OVERHEAD,
    FORMER_SEEDS_SIZE_MAX = ROTATION_COUNT_MAX * FORMER_SEED_SIZE,
};

struct former_seed {
    uint64_t epoch;
    struct view sealed;
};

/* Pure. `seed` starts as zeroes. Returns false at the end, and marks the reader as bad if the list
 * is malformed or its epochs do not rise. */
bool former_seeds_next(struct reader *list, struct former_seed *seed);

/* Returns STATUS_NOT_FOUND if the list lacks that epoch. */
WARN_UNUSED enum status former_seeds_open(struct view list, const struct authority *current,
                                          uint64_t epoch, struct authority **ret_authority);

/* Makes the list for the endorsed seed: all seeds of this list, and then the current one. */
WARN_UNUSED enum status former_seeds_pass_on(struct view list, const struct authority *current,
                                             const struct endorsement *next,
                                             struct bytes *ret_list);

/* The same for a closed epoch. If an epoch is skipped, the seeds open only in a list that ends with
 * the current one. Otherwise the skipped epoch's seed could be appended, and sign a forged state.
 * Release 0.3 cannot open such a list. */
WARN_UNUSED enum status former_seeds_hand_over(struct view list, const struct authority *current,
                                               const struct endorsement *next,
                                               struct bytes *ret_list);

#endif
