/*
 * What a client, node or member remembers of a perimeter, so that nobody can show it an older
 * state: the highest succession, epoch and manifest version that it saw verified
 * (docs/internals/protocol.md, section 1; invariant I5). A value; its owner keeps it in files.
 *
 * Invariant: an accepted chain of successions begins with the remembered chain, and with the pinned
 * one. Numbers alone would let retired keys sign a rival chain (ADR 180).
 */
#ifndef TCCP_PERIMETER_MEMORY_H
#define TCCP_PERIMETER_MEMORY_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"
#include "lib/base/sha256.h"

/* Identifies the successions 1 to `number`. Every chain satisfies a pin with the number 0. */
struct succession_pin {
    uint64_t number;
    struct digest digest;
};

/* All zeroes: nothing was seen yet. */
struct perimeter_memory {
    uint64_t succession;
    uint64_t epoch;
    uint64_t manifest_version;
    /* It lags behind `succession` if a release before 0.4 has raised that. */
    struct succession_pin chain;
    struct succession_pin pinned; /* This comes from the configuration, and is never raised. */
};

/* Refused when what is shown lies behind what was seen. A version of 0 means that no manifest is
 * shown. The chains are left to root_check_pin(). */
WARN_UNUSED enum status perimeter_memory_check(const struct perimeter_memory *memory,
                                               const struct perimeter_memory *shown,
                                               struct refusal *ret_refusal);
/* Takes in what was verified. True when it raised something: write it down. */
bool perimeter_memory_raise(struct perimeter_memory *memory, const struct perimeter_memory *shown);

#endif
