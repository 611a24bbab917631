/*
 * How old the leases are, by the leader's own CLOCK_BOOTTIME, and what becomes of those that ran
 * out (docs/internals/protocol.md, section 3, "Time"). Ages are no part of the replicated state: a
 * new leader starts every lease anew, so that it expires nothing before one full lease has passed
 * in its own term. What it proposes, LeaseExpired, is decided by comparing numbers. Wall clocks
 * play no part: one that jumps a year costs no lease.
 *
 * A manifest may change the length: a lease lasts as long as the longest that its registration was
 * ever given, since a node, and the grants of its VMs, may rest on that one still.
 *
 * Pure: the time is an argument.
 */
#ifndef TCCP_TCD_LEASES_H
#define TCCP_TCD_LEASES_H

#include "tcd/core/registry.h"

struct leases;

WARN_UNUSED enum status leases_new(struct leases **ret_leases);
void leases_free(struct leases *leases);

/* This member leads from now on (or the state was replaced): every live lease begins at now_ms. */
void leases_restart(struct leases *leases, const struct registry *registry, uint64_t now_ms);
/* A command was applied: registrations and renewals begin their leases, ended ones are forgotten.
 */
void leases_applied(struct leases *leases, const struct registry *registry,
                    const struct command *command, const struct outcome *outcome, uint64_t now_ms);
/* The state does not know this registration any more: it was replaced or revoked. */
void leases_forget(struct leases *leases, uint64_t registration);

/* What is left of a registration's lease, as far as this leader knows: 0 where it is over or not
 * known. */
uint64_t leases_left_ms(const struct leases *leases, uint64_t registration, uint64_t now_ms);

/*
 * A node that lost its connection comes back and is renewed at once, out of its turn. So often may
 * it be in the time of a lease, its three turns among them; who comes back more often waits for a
 * tenth of the lease. Ten answers have to be lost in a row before that concerns an honest node, and
 * it costs no lease: a third of it is left at each turn. A new leader counts anew.
 */
enum { LEASE_RENEWAL_COUNT_MAX = 10 };
/* Evidence for a renewal of it came: that is what renewals cost. */
void leases_count_renewal(struct leases *leases, uint64_t registration, uint64_t now_ms);
/* How long it has to wait if it comes back now; mostly 0. */
uint64_t leases_resume_wait_ms(const struct leases *leases, uint64_t registration, uint64_t now_ms);

struct lease_expiry {
    uint64_t registration, renewal;
};
/*
 * The next lease that is over; start with *cursor = 0. Each is yielded again after a second if
 * nothing came of it. False: no more.
 */
bool leases_next_expired(struct leases *leases, uint64_t now_ms, size_t *cursor,
                         struct lease_expiry *ret_expiry);

#endif
