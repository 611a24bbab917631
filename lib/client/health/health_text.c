#include "lib/client/health/health_text.h"

#include "lib/base/time_text.h"
#include "lib/health/verdict.h"

#include <inttypes.h>
#include <stdio.h>

struct health_text health_age_show(uint64_t at_s, uint64_t now_s)
{
    static const struct {
        uint64_t length_s;
        char letter;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    /* The coordinator's clock may be ahead of ours. */
    const uint64_t age_s = now_s > at_s ? now_s - at_s : 0;
    struct health_text age;
    size_t i = 0;

    while (i + 1 < ARRAY_SIZE(units) && age_s < units[i].length_s) {
        i++;
    }
    (void)snprintf(age.text, sizeof age.text, "%" PRIu64 "%c", age_s / units[i].length_s,
                   units[i].letter);
    return age;
}

struct health_text health_verdict_show(const Tccp__VmStatus *vm, uint64_t now_s)
{
    struct health_text shown = {""};

    if (*vm->health) {
        (void)snprintf(shown.text, sizeof shown.text,
                       vm->health_stale ? "stale (%s %.24s ago)" : "%s (%.24s ago)", vm->health,
                       health_age_show(vm->health_at_s, now_s).text);
    }
    return shown;
}

struct health_text health_remark(const Tccp__VmStatus *vm)
{
    struct health_text remark = {""};

    if (vm->health_grace_ends_at_s) {
        (void)snprintf(remark.text, sizeof remark.text,
                       "in a grace period: its health policy applies again at %s",
                       time_show(vm->health_grace_ends_at_s).text);
    } else if (*vm->health_response) {
        (void)snprintf(remark.text, sizeof remark.text,
                       "its policy responded with `%s` to its %s: see `tccpctl vm health`%s",
                       vm->health_response, vm->health_property,
                       vm_is_suspended(vm) ? ", then `tccpctl vm resume`" : "");
    } else if (wire_verdict_of(vm->health) == VERDICT_UNHEALTHY && !vm->health_stale) {
        (void)snprintf(remark.text, sizeof remark.text,
                       "its %s is unhealthy: see `tccpctl vm health`", vm->health_property);
    }
    return remark;
}
