/*
 * Samples what one VM uses, and keeps the last hour in memory. The counters belong to the host's
 * kernel and to QEMU, so they outlive the agent, and the guest does not take part.
 *
 * Invariant: at most one sample is under way, so a QEMU that is stopped collects no backlog.
 */
#ifndef TCCP_NODEAGENT_USAGE_METER_H
#define TCCP_NODEAGENT_USAGE_METER_H

#include "lib/protocol/console/vm_usage.h"
#include "lib/protocol/net/guest_card.h"
#include "nodeagent/qemu/launcher_client.h"
#include "nodeagent/qmp/qmp.h"

struct usage_meter;

/* What this points to must outlive the meter. */
struct metered_vm {
    struct uv_loop_s *loop;
    struct launcher_client *launcher;
    struct qmp *qmp;
    struct digest id;
    const struct guest_card *cards;
    unsigned card_count;
    /* The usage is valid during the call, which must not free the meter. */
    void (*on_usage)(void *argument, const struct vm_usage *usage);
    void *argument;
};

/* Begins with the first sample at once. */
WARN_UNUSED enum status usage_meter_new(const struct metered_vm *vm,
                                        struct usage_meter **ret_meter);
/* NULL is ignored. */
void usage_meter_free(struct usage_meter *meter);

/* Calls on_usage after the next sample, which it takes now. That never happens inside this call. */
void usage_meter_ask(struct usage_meter *meter);

#endif
