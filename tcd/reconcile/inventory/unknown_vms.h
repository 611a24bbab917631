/*
 * VMs that a node lists and the state does not know, because the coordinator has lost its state.
 *
 * Invariant: such a VM is paused, and is destroyed only after an operator has decided so.
 */
#ifndef TCCP_TCD_UNKNOWN_VMS_H
#define TCCP_TCD_UNKNOWN_VMS_H

#include "tcd/reconcile/base/context.h"

struct unknown_vm {
    struct {
        struct digest vm;
        uint64_t node;   /* id */
    } copy;              /* key */
    uint64_t generation; /* the highest that its node has seen */
    uint64_t found_at_s;
    bool is_condemned; /* an operator had it destroyed; its node has not said yet that it is */
};

struct unknown_vms *unknown_vms_new(struct reconcile_context *context);
void unknown_vms_clear(struct unknown_vms *unknown);
void unknown_vms_add(struct unknown_vms *unknown, const struct digest *vm, uint64_t generation,
                     const struct node *node);
void unknown_vms_remove(struct unknown_vms *unknown, const struct digest *vm,
                        const struct node *node);
/* Start with *cursor = 0. */
const struct unknown_vm *unknown_vms_next(const struct unknown_vms *unknown, size_t *cursor);
bool unknown_vms_contain(const struct unknown_vms *unknown, const struct digest *vm);
/* Call it once the operator's decision is committed. */
void unknown_vms_destroy(struct unknown_vms *unknown, const struct digest *vm);

#endif
