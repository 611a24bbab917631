/*
 * An excerpt of an audit export: a signed head, and single entries with their proofs. It brings a
 * member the decisions that a recovery has lost (docs/internals/audit.md, "Lost decisions").
 *
 * Invariant: an excerpt is verified each time it is read, so neither its sender nor the disk is
 * trusted. Both can leave entries out, so a fact need not be the last one on its subject.
 */
#ifndef TCCP_TCD_EXCERPT_H
#define TCCP_TCD_EXCERPT_H

#include "tcd/core/registry.h"

#include "proto/admin.pb-c.h"

/* It starts as zeroes. The facts point into the message. */
struct excerpt {
    struct fact_list facts;             /* Only those that were lost. */
    uint16_t slices[EXCERPT_COUNT_MAX]; /* The slice of each fact. */
    Tccp__AuditExcerpt *stored;
};
void excerpt_free(struct excerpt *excerpt);
DEFINE_OWN_VALUE(excerpt, excerpt_free)

/* Facts are trusted only if this key has signed their head. An endorsement is not enough, because
 * a replaced seed may have leaked, and retired key holders can endorse any key for any epoch. */
struct excerpt_trust {
    struct digest perimeter_id, signer;
};

/* Refuses all of it if any part does not verify. */
WARN_UNUSED enum status excerpt_verify(struct excerpt *excerpt, const Tccp__AuditExcerpt *message,
                                       const struct excerpt_trust *trust,
                                       const struct lost_history *lost,
                                       struct refusal *ret_refusal);

/* A member restarts between accepting a recovery order and committing it, so it keeps the packed
 * excerpt in its state directory. Loading finds no facts if there is no such file. */
WARN_UNUSED enum status excerpt_store(const char *directory, struct view packed);
WARN_UNUSED enum status excerpt_load(struct excerpt *excerpt, const char *directory,
                                     const struct excerpt_trust *trust,
                                     const struct lost_history *lost);
void excerpt_remove(const char *directory);

#endif
