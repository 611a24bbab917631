/*
 * Counts how much each user has added to the audit log today. Without a limit, one customer could
 * fill the members' disks with notes or refused requests. Pure.
 */
#ifndef TCCP_TCD_AUDIT_BUDGET_H
#define TCCP_TCD_AUDIT_BUDGET_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/base/table.h"

enum { AUDIT_DAILY_MIB_MAX = 32, AUDIT_RESERVE_MIB = 4 };

/* Zeroes are an unused budget. */
struct audit_budget {
    uint64_t day;
    struct table users;
};
void audit_budget_free(struct audit_budget *budget);

void audit_budget_spend(struct audit_budget *budget, const struct digest *user, size_t size,
                        uint64_t time_s);
/* In bytes, on the day of `time_s`. */
uint64_t audit_budget_spent(const struct audit_budget *budget, const struct digest *user,
                            uint64_t time_s);
/* REFUSAL_LIMIT once the user has spent the day's budget. Requests that stop a VM have a reserve
 * beyond it, so that a runaway script does not keep an owner from doing that. */
WARN_UNUSED enum status audit_budget_check(const struct audit_budget *budget,
                                           const struct digest *user, uint64_t time_s,
                                           bool stops_vm, struct refusal *ret_refusal);

#endif
