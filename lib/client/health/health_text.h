/* A VM's health in a few words, for tables. Pure. */
#ifndef TCCP_CLIENT_HEALTH_TEXT_H
#define TCCP_CLIENT_HEALTH_TEXT_H

#include "lib/client/vm/vm_find.h"

struct health_text {
    char text[512];
};

/* Rounded down to its largest unit: "40s", "25m", "3h", "2d". */
struct health_text health_age_show(uint64_t at_s, uint64_t now_s);
/* "healthy (40s ago)", or "stale (unhealthy 25m ago)". Empty where there is no verdict. */
struct health_text health_verdict_show(const Tccp__VmStatus *vm, uint64_t now_s);
/* What its policy has done, how long its grace period lasts, or else what is unhealthy. */
struct health_text health_remark(const Tccp__VmStatus *vm);

#endif
