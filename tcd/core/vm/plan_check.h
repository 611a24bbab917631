/*
 * Predicts whether changes to one customer's VMs would fit the quota and the nodes. Invariants:
 *
 * - It changes and permits nothing. Each real command is checked again.
 * - Each change sees what the earlier ones take and free.
 * - A VM counts against a node only if no other could take it, so no guess causes a refusal.
 */
#ifndef TCCP_CORE_PLAN_CHECK_H
#define TCCP_CORE_PLAN_CHECK_H

#include "tcd/core/tenant/accounts.h"

enum { PLAN_VM_COUNT_MAX = 256 };

/* See PlannedVm in proto/admin.proto. */
struct planned_vm {
    const struct vm *vm; /* NULL: a new one */
    struct launch_policy policy;
    unsigned network_count;
    struct core_name networks[GUEST_CARD_COUNT_MAX];
    uint32_t vcpu_count, added_disk_count;
    uint64_t memory_size, disk_growth;
    bool changes_policy, changes_boot_data, starts, ends_stopped;
};

/* Bytes that a node would have given out. */
struct planned_node {
    uint64_t id, memory_taken, disk_taken;
};

/* It starts with only the customer's present account. */
struct plan_check {
    struct account account;
    unsigned node_count;
    struct planned_node nodes[2 * PLAN_VM_COUNT_MAX];
};

/* Adds the next of at most PLAN_VM_COUNT_MAX changes, or says why it would fail. */
WARN_UNUSED enum status plan_check_add(struct plan_check *plan, const struct registry *registry,
                                       const struct planned_vm *planned,
                                       struct refusal *ret_refusal);

#endif
