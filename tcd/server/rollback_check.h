/* Applies the rules of tcd/members/rollback.h on a closed member. Ordinary members skip them. */
#ifndef TCCP_TCD_ROLLBACK_CHECK_H
#define TCCP_TCD_ROLLBACK_CHECK_H

#include <stdbool.h>
#include <stdint.h>

struct tcd;

struct rollback_check {
    uint64_t deadline_ms; /* A new leader waits for the voters' reports until then. */
    bool is_proposing;
    bool was_intact;
};

/* Call it when this member begins or ceases to lead. */
void rollback_check_restart(struct tcd *tcd, bool is_leader, uint64_t now_ms);
void rollback_check_tick(struct tcd *tcd, uint64_t now_ms);

#endif
