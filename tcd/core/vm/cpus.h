/*
 * The CPUs of nodes and guests (docs/internals/protocol.md, "A guest's CPU").
 *
 * Invariants:
 * - A VM's CPU is what a trusted node last reported for it. It outlasts the end of a run, because
 *   saved memory may be found later, and is forgotten as soon as the guest may see another CPU.
 * - A description takes kilobytes, and most VMs have the same one. Each is stored once, for exactly
 *   as long as a node or a VM refers to it.
 */
#ifndef TCCP_CORE_CPUS_H
#define TCCP_CORE_CPUS_H

#include "tcd/core/registry.h"

struct cpu_record {
    struct digest id; /* the SHA-256 of the description */
    uint64_t reference_count;
    size_t size;
    uint8_t description[];
};

/* The CPU that the node has to give the VM that it is about to receive. It is empty if the guest
 * boots, if there is no record, or if the node is too old. */
struct view vm_cpu_for_order(const struct vm *vm, const struct node *node);

/* Whether the description is empty, is stored already, or could be. */
bool cpus_have_room(const struct registry *registry, struct view description);

/* --- internal to the core --- */

/* Makes the CPU unknown if the description is empty, or if there is no room for it. */
void cpu_reference_set(struct registry *registry, struct cpu_reference *reference,
                       struct view description);
void cpu_reference_clear(struct registry *registry, struct cpu_reference *reference);

/* Applies VM_CPU_REPORTED. */
enum refusal_code vm_cpu_report(struct registry *registry, const struct command *command);
/* Called before a grant to this node changes the VM's record. */
void vm_cpu_grant(struct registry *registry, struct vm *vm, const struct node *node);

/* The steps of restoring a snapshot: the records, the references to them, and a last check. */
WARN_UNUSED enum status cpu_record_restore(struct registry *registry, struct view description);
WARN_UNUSED enum status cpu_reference_restore(struct registry *registry,
                                              struct cpu_reference *reference);
bool cpus_are_all_used(const struct registry *registry);

#endif
