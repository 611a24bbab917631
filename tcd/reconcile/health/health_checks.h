/*
 * Times the health checks of VMs, and commits their verdicts (docs/internals/health-protocol.md).
 *
 * Invariants:
 * - A VM has one check at a time, which serves all that was due or requested when it began.
 * - A measurement counts only if the VM's owner has signed it for the nonce of the open check.
 * - A request succeeds only after the commit of verdicts from a check that began after the request.
 * - A check that the node does not answer still ends with verdicts, which say so. But a node that
 *   waits for the VM's key share cannot answer, and the VM is not judged until it has that.
 */
#ifndef TCCP_TCD_HEALTH_CHECKS_H
#define TCCP_TCD_HEALTH_CHECKS_H

#include "tcd/reconcile/migration/migrations.h"

/* An owner's request for one check at a VM. */
struct health_question {
    bool wants[PROPERTY_COUNT];
    struct digest nonce;
    /* Called once, and never before health_checks_request() has returned. STATUS_OK: the VM's last
     * verdicts about these properties are of a check that began after the question. STATUS_REFUSED:
     * it does not run any more, or has begun to wait for its key share. May be NULL. */
    void (*answered)(void *argument, enum status status);
    void *argument;
};

struct health_checks *health_checks_new(struct reconcile_context *context,
                                        struct migrations *migrations,
                                        const struct share_waits *waits);
/* The VM must be measurable (tcd/core/health/health.h). Returns STATUS_BUSY if too many wait. */
WARN_UNUSED enum status health_checks_request(struct health_checks *health, const struct vm *vm,
                                              const struct health_question *question);
/* Whether the last verdict on the VM's kernel is from a check that began at most that long ago. If
 * it is not, a check becomes due. */
bool health_checks_cover_boot(struct health_checks *health, const struct digest *vm,
                              uint64_t since_reset_ms);
/* Begins a check that is due, and repeats or gives up an open one. Returns when it has to be called
 * again, or AGENDA_NEVER. */
uint64_t health_checks_reconcile(struct health_checks *health, const struct vm *vm);
/* Handles a HealthMeasurement message. */
void health_checks_receive(struct health_checks *health, const struct node *node,
                           struct view message);

#endif
