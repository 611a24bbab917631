/*
 * Who leads. Members tell each other how they are (tcd/members/peers.h); a leader that cannot lead
 * well, for whatever reason, hands over to one that can, and stays where there is none (ADR 64).
 */
#ifndef TCCP_TCD_LEADERSHIP_H
#define TCCP_TCD_LEADERSHIP_H

#include "tcd/members/conditions.h"
#include "tcd/server/tcd.h"

/* For replica_open(). */
struct replica_talk leadership_talk(struct tcd *tcd);

/* How the members are now, as known here. It points into *tcd: it lasts until the next call. */
struct conditions leadership_conditions(struct tcd *tcd, uint64_t now_ms);

/* Every few hundred milliseconds, on each member that runs. */
void leadership_tick(struct tcd *tcd, uint64_t now_ms);
/* Somebody wants another leader: the one that could lead best. As replica_step_down();
 * STATUS_NOT_FOUND also where all others could lead less well. */
WARN_UNUSED enum status leadership_hand_over(struct tcd *tcd, replica_done done, void *argument);

#endif
