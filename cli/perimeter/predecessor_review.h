/*
 * Teaches a key the withdrawals of the manifests that it has skipped (tests/formal/inventory.pml).
 *
 * Any two groups of signers share a key, but the key that saw a withdrawal need not be asked again.
 * One that signed before the withdrawal always is, so it must learn of it from the manifest before
 * the one that it signs.
 *
 * Invariants:
 * - That manifest counts only with all its signatures, and can only withdraw, never allow.
 * - Where the key cannot tell what was withdrawn, the holder is told. In strict mode it refuses.
 */
#ifndef TCCP_CLI_PREDECESSOR_REVIEW_H
#define TCCP_CLI_PREDECESSOR_REVIEW_H

#include "cli/perimeter/inventory_review.h"

/* Holds the derived allowance against --previous, or against the approval's bundle. */
enum exit_code predecessor_review(const struct inventory_review *review);

#endif
