/*
 * Internal to the core: VMs, from launch to tombstone, and who may run them
 * (docs/internals/protocol.md, sections 4 and 5).
 */
#ifndef TCCP_CORE_VMS_H
#define TCCP_CORE_VMS_H

#include "tcd/core/state.h"
#include "tcd/core/vm/placement.h"

enum refusal_code vm_launch(struct registry *registry, const struct command *command);
enum refusal_code vm_restart(struct registry *registry, const struct command *command);
enum refusal_code vm_reissue_key(struct registry *registry, const struct command *command);
enum refusal_code vm_launched(struct registry *registry, const struct command *command);
enum refusal_code vm_request_stop(struct registry *registry, const struct command *command);
enum refusal_code vm_stopped(struct registry *registry, const struct command *command);
enum refusal_code vm_fence(struct registry *registry, const struct command *command);
enum refusal_code vm_delete(struct registry *registry, const struct command *command);
enum refusal_code vm_readopt(struct registry *registry, const struct command *command);
enum refusal_code vm_grant(struct registry *registry, const struct command *command);
enum refusal_code vm_copy_destroyed(struct registry *registry, const struct command *command);
enum refusal_code tombstones_purge(struct registry *registry, const struct command *command);

/* All that a launch needs but a node: for who finds none, and wants to name the first obstacle. */
WARN_UNUSED enum status vm_check_admission(const struct registry *registry,
                                           const struct command *launch,
                                           struct refusal *ret_refusal);
/* The command speaks for the live registration under which the owner holds the VM. */
enum refusal_code vm_check_owner(struct registry *registry, const struct vm *vm,
                                 const struct command *command);

/* The VM that a command concerns: by id, or by its open migration. NULL: none. */
struct vm *vm_of_command(const struct registry *registry, const struct command *command);
/* A customer acts only on VMs that it owns, and an operator deletes only abandoned ones. */
enum refusal_code vm_authorize(struct registry *registry, const struct vm *vm,
                               const struct command *command);
/* The table of legal moves: REFUSAL_NONE, or REFUSAL_WRONG_STATE. */
enum refusal_code vm_check_move(struct registry *registry, const struct vm *vm,
                                enum command_kind kind);
/* May a key of this VM go to the node now (I1), which holds the VM already? */
enum refusal_code vm_check_release(struct registry *registry, const struct node *node,
                                   const struct launch_policy *policy);
/* The same for a VM that is already on that node (registry_node_keeps_vms()). */
enum refusal_code vm_check_continuation(struct registry *registry, const struct node *node,
                                        const struct launch_policy *policy);
/* ... and to one that does not hold it yet? STALE_VERSION where there is not enough room left:
 * whoever asked is to place the VM anew. */
enum refusal_code vm_check_placement(struct registry *registry, const struct node *node,
                                     const struct placement_demand *demand);
/* Changes who owns it or who is the other; keeps the nodes' counts. node 0: nobody. */
void vm_set_owner(struct registry *registry, struct vm *vm, struct vm_place place);
void vm_set_peer(struct registry *registry, struct vm *vm, struct vm_place place);
/* Around any other change of what its nodes and its customer count. */
void vm_uncount(struct registry *registry, const struct vm *vm);
void vm_count(struct registry *registry, const struct vm *vm);
/* Changes the state alone; keeps the nodes' counts. */
void vm_set_size(struct registry *registry, struct vm *vm, uint32_t vcpu_count,
                 uint64_t memory_size);
void vm_set_state(struct registry *registry, struct vm *vm, enum vm_state state);
/* The move of the command, a new generation (rule a), the leaf with what is common to all, and the
 * digest. */
void vm_decide(struct registry *registry, struct vm *vm, enum vm_state state);
/* ... to VM_STOPPED: no copy of it goes on, wherever one may turn up, and it does not start by
 * itself. */
void vm_decide_stopped(struct registry *registry, struct vm *vm);
/* Turns a VM that has ended into a tombstone. The caller has made all checks. */
void vm_bury(struct registry *registry, struct vm *vm, bool keeps_files);
/* vm_decide() without a new generation: a report of what had been decided. */
void vm_note(struct registry *registry, struct vm *vm, enum vm_state state);
/* A leaf and the digest, once the record is changed; the VM is in its state since when it was. */
void vm_note_aside(struct registry *registry, const struct vm *vm);
void vm_audit(struct registry *registry, const struct vm *vm);
void vm_insert(struct registry *registry, struct vm *vm);
void vm_free(struct vm *vm);

/* Whether it runs on that node, is migrating to or from it, or has its local disk there. */
bool vm_holds_node(const struct vm *vm, uint64_t node);
/* Its key goes to that node. */
void vm_note_release(struct registry *registry, struct vm *vm, uint64_t node);

#endif
