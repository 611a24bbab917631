/*
 * Answers the coordinator's questions about the health of this node's VMs
 * (docs/internals/health-protocol.md). A node has one service, and each VM that can be measured has
 * a checker.
 *
 * Invariants:
 * - An order for the current registration gets a signed answer, if only one that says why nothing
 *   could be measured. An order that finds no room, or that has overtaken the grant of its
 *   generation, is dropped, and the coordinator repeats it.
 * - A VM has at most one check under way. It answers all orders that came before it began.
 * - A checker only reads the VM's state. No failure in here ends a VM.
 */
#ifndef TCCP_NODEAGENT_HEALTH_CHECKER_H
#define TCCP_NODEAGENT_HEALTH_CHECKER_H

#include "lib/protocol/health/health_message.h"
#include "nodeagent/common/qemu_session.h"
#include "nodeagent/common/uplink.h"
#include "nodeagent/image/image_jobs.h"
#include "nodeagent/qemu/launcher_client.h"

struct health_service;
struct health_checker;

/* What it points to outlives the checkers. A node that runs no VMs has neither a launcher nor image
 * jobs. */
struct health_service_config {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    struct launcher_client *launcher;
    struct image_jobs *image_jobs; /* fetches kernel profiles */
};

struct health_service *health_service_new(const struct health_service_config *config);
/* Free the checkers first. NULL is fine. */
void health_service_free(struct health_service *service);

/* Parses a HEALTH_ORDER. Logs why and returns false if it is not one for this registration. */
bool health_order_accept(struct view payload, const struct registrant_identity *identity,
                         struct health_order *ret_order);

/* The state of a VM as its checker reads it. What it points to outlives the checker. */
struct checked_vm {
    const struct vm_record *record;
    const struct qemu_session *qemu;
    const struct startup_measurement *startup;
};

/* Answers the order now or after a check. vm is NULL if the VM is not on this node, and checker is
 * NULL if it has none. */
void health_service_answer(struct health_service *service, const struct health_order *order,
                           const struct checked_vm *vm, struct health_checker *checker);

/* The order has a guest setup, and key is K_VM. Returns NULL if the VM cannot be measured. */
struct health_checker *health_checker_new(struct health_service *service,
                                          const struct checked_vm *vm,
                                          const struct launch_order *order, struct view key);
/* Handles a QMP event. Returns true if the guest stops only so that its registers can be read: the
 * rest of the agent must not see that event. NULL is fine. */
bool health_checker_on_event(struct health_checker *checker, const char *name);
/* Answers the open orders with "not running", unless the agent is closing. Call it before the QEMU
 * session is closed. NULL is fine. */
void health_checker_free(struct health_checker *checker);

#endif
