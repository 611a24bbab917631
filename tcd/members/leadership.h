/*
 * Who leads. Members tell each other how they are (tcd/members/peers.h); a leader that cannot lead
 * well, for whatever reason, hands over to one that can, and stays where there is none (ADR 64).
 */
#ifndef TCCP_TCD_LEADERSHIP_H
#define TCCP_TCD_LEADERSHIP_H

#include "lib/transport/timer.h"
#include "tcd/members/conditions.h"
#include "tcd/state/consensus.h"

struct leadership_config {
    const struct consensus *consensus;
    struct peers *peers; /* receives what the other members report */
    const char *member;  /* for the log */
    /* This member's report, as far as it does not come from the log: its phase, its TPM and its
     * addresses. `can_lead` says whether its phase allows it to lead. */
    struct peer_report (*describe)(void *argument);
    void *argument;
};

/* Starts as zeroes with a configuration. Only leadership.c writes the rest. */
struct leadership {
    struct leadership_config config;
    struct peer_report own_report;
    struct bytes said;     /* its last report to the others */
    uint64_t attentive_ms; /* since when it talks to all the others, see conditions.h; 0: not now */
    enum hindrance hindrance; /* as a leader, and when it may hand over because of that */
    uint64_t hand_over_ms;
    struct backoff hand_over_backoff;
    bool needs_reserve; /* conditions_need_reserve(), as of the last tick as a leader */
};
void leadership_free(struct leadership *leadership);

/* For replica_open(). */
struct replica_talk leadership_talk(struct leadership *leadership);

/* How the members are now, as known here. It points into *leadership: it lasts until the next
 * call. */
struct conditions leadership_conditions(struct leadership *leadership, uint64_t now_ms);

/* Every few hundred milliseconds, on each member that runs. */
void leadership_tick(struct leadership *leadership, uint64_t now_ms);
/* Somebody wants another leader: the one that could lead best. As replica_step_down();
 * STATUS_NOT_FOUND also where all others could lead less well. */
WARN_UNUSED enum status leadership_hand_over(struct leadership *leadership, replica_done done,
                                             void *argument);

#endif
