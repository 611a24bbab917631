/*
 * PURE. The node's side of its lease (docs/internals/protocol.md, section 3, "Time"): counted on
 * CLOCK_BOOTTIME from the moment just before the end of the evidence was *sent* that was accepted.
 * The coordinator counts from the commit, which is later: the node always stops first.
 */
#ifndef TCCP_NODEAGENT_LEASE_H
#define TCCP_NODEAGENT_LEASE_H

#include <stdbool.h>
#include <stdint.h>

/* All zeroes: no lease. */
struct lease {
    uint64_t deadline_ms; /* CLOCK_BOOTTIME; 0: none */
    uint64_t length_ms;   /* of the last one */
};

/* Evidence whose end was sent at sent_ms was accepted for lease_ms. No more than length_max_ms,
 * what the manifest says, is taken. A lease that is running is never made shorter by an answer that
 * was overtaken by another. */
void lease_extend(struct lease *lease, uint64_t sent_ms, uint64_t lease_ms, uint64_t length_max_ms);
bool lease_is_live(const struct lease *lease, uint64_t now_ms);
/* Milliseconds until it ends; 0 when it is over or there is none. */
uint64_t lease_left_ms(const struct lease *lease, uint64_t now_ms);
/*
 * How long a member is waited for that says nothing, while a handshake, a question or an answer of
 * its is due: until a third of the lease is left, and then for a third of what is left, so that
 * there is time for another member, and for one more that sleeps. Never for less than a tenth of
 * the lease, which a member may take that is well (LEASE_RENEWAL_COUNT_MAX in tcd/nodes/leases.h).
 */
uint64_t lease_patience_ms(const struct lease *lease, uint64_t now_ms);

#endif
