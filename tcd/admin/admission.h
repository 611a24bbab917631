/*
 * Decides whether an authorized request may take space on the members' disks.
 *
 * Invariants:
 * - Reads, and what nodes and the coordinator do by themselves, are never refused here.
 * - The reserve is only for changes that shut somebody out, keep the perimeter valid or free space.
 *   A kind of request that nobody has listed does not get it.
 */
#ifndef TCCP_TCD_ADMISSION_H
#define TCCP_TCD_ADMISSION_H

#include "tcd/admin/admin_call.h"

/* REFUSAL_MEMBERS_FULL, or REFUSAL_LIMIT if the caller has used up the day's budget. */
WARN_UNUSED enum status admission_check(const struct admin_call *call, struct refusal *ret_refusal);

#endif
