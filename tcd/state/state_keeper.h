/*
 * Raises the number of the state (state_number.h) while the member runs: for what it acknowledges
 * only after that, after each election, and every few hours, so that a copy from yesterday is never
 * taken for the latest. Rare events: the TPM's memory wears.
 */
#ifndef TCCP_TCD_STATE_KEEPER_H
#define TCCP_TCD_STATE_KEEPER_H

#include "lib/attester/host.h"

struct state_anchor;
struct state_keeper;

/* folder: the log's, copied. anchor: NULL on an ordinary member. */
WARN_UNUSED enum status state_keeper_new(struct host *host, const char *folder,
                                         struct state_anchor *anchor,
                                         struct state_keeper **ret_keeper);
/* After the host was closed. NULL is ignored. */
void state_keeper_free(struct state_keeper *keeper);

/*
 * done() runs, perhaps at once, when no copy of the folder as it was before this call can come
 * back. While the TPM is in trouble, or after KEEPER_PATIENCE_MS, it runs all the same, or the log
 * would be blocked; the number follows. With an anchor it always waits, because the operator of a
 * closed member could delay the disk on purpose.
 */
enum { KEEPER_PATIENCE_MS = 5000 };
void state_keeper_keep(struct state_keeper *keeper, void (*done)(void *argument), void *argument);

/* To be called a few times a second, with the term of the log. */
void state_keeper_tick(struct state_keeper *keeper, uint64_t term, uint64_t now_ms);
/* With an anchor: a raise has failed, so nothing more is kept and the member must halt. */
bool state_keeper_has_failed(const struct state_keeper *keeper);

#endif
