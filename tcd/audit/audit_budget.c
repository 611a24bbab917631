#include "tcd/audit/audit_budget.h"

#include <stdlib.h>

enum { DAY_S = 24 * 3600 };

struct spending {
    struct digest user;
    uint64_t size;
};

void audit_budget_free(struct audit_budget *budget)
{
    struct spending *spending;
    size_t cursor = 0;

    while ((spending = table_next(&budget->users, &cursor))) {
        free(spending);
    }
    table_free(&budget->users);
}

void audit_budget_spend(struct audit_budget *budget, const struct digest *user, size_t size,
                        uint64_t time_s)
{
    struct spending *spending;

    if (budget->users.count == 0 || budget->day != time_s / DAY_S) {
        audit_budget_free(budget);
        TABLE_INIT(&budget->users, struct spending, user);
        budget->day = time_s / DAY_S;
    }
    spending = table_find(&budget->users, user);
    if (!spending) {
        spending = calloc(1, sizeof *spending);
        if (!spending) {
            return;
        }
        spending->user = *user;
        table_insert(&budget->users, spending);
    }
    spending->size += size;
}

uint64_t audit_budget_spent(const struct audit_budget *budget, const struct digest *user,
                            uint64_t time_s)
{
    const struct spending *spending =
        budget->day == time_s / DAY_S ? table_find(&budget->users, user) : NULL;

    return spending ? spending->size : 0;
}

enum status audit_budget_check(const struct audit_budget *budget, const struct digest *user,
                               uint64_t time_s, bool stops_vm, struct refusal *ret_refusal)
{
    if (audit_budget_spent(budget, user, time_s) >> 20 >=
        AUDIT_DAILY_MIB_MAX + (stops_vm ? AUDIT_RESERVE_MIB : 0U)) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "your requests have added %d MiB to the audit log today; you can make "
                      "changes again after 00:00 UTC",
                      AUDIT_DAILY_MIB_MAX);
    }
    return STATUS_OK;
}
