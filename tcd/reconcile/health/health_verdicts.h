/*
 * Turns a node's readings and the state into the verdicts of one health check. It keeps no state.
 * lib/health/verdict.h says what the findings weigh.
 */
#ifndef TCCP_TCD_HEALTH_VERDICTS_H
#define TCCP_TCD_HEALTH_VERDICTS_H

#include "lib/protocol/health/health_message.h"
#include "tcd/core/registry.h"

/* What is asked in one check. */
struct health_check {
    struct health_order order;   /* wants: what the node is asked for, which may be nothing */
    bool judges[PROPERTY_COUNT]; /* that, and what the coordinator knows by itself */
    struct digest nonces[PROPERTY_COUNT]; /* of the subscriptions, when it began */
};
/* Is its owner's node to be asked about this? */
bool health_verdicts_need_node(const struct node *owner, enum health_property property);
/* The verdicts on a check; they point into the measurement, which is NULL where no node has
 * answered. */
void health_verdicts_make(const struct registry *registry, const struct vm *vm,
                          const struct health_check *check,
                          const struct health_measurement *measurement,
                          struct health_judgement *ret_judgement);

#endif
