/*
 * What a key holder knows, and a recovered state has forgotten: later epochs and later eras.
 *
 * Invariants:
 * - A key releases a replaced seed only in an order that names the last epoch which it knows.
 * - An order vouches only for the key of that last epoch, because earlier ones may have leaked.
 * - A key orders no era that one of its earlier orders, or a handover, may have begun.
 * - Any two majorities of the holders share a key, so together their ledgers miss nothing.
 */
#ifndef TCCP_CLI_RECOVERY_REVIEW_H
#define TCCP_CLI_RECOVERY_REVIEW_H

#include "cli/perimeter/signing.h"

#include "lib/perimeter/recovery.h"

struct recovery_review {
    const struct cli *cli;
    const struct signing *signing;
    struct view ledger;
    const struct recovery *begun; /* What other holders have signed already, or NULL. */
    bool is_closed;               /* Whether the backup's members were closed. */
};

/* Sets the lost epoch of an order with a backup, and its era unless --era has done so. */
enum exit_code recovery_review_complete(const struct recovery_review *review,
                                        struct recovery *order);
/* Refuses an era that may have been used, and warns of the rest. `digest` is the document's. */
enum exit_code recovery_review_check(const struct recovery_review *review,
                                     const struct recovery *order, const struct digest *digest);

#endif
