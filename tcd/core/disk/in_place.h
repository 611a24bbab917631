/*
 * Restores a backup into the VM's own disks (docs/internals/disk-protocol.md, "Restoring in
 * place"). The VM is stopped, its disks get snapshots, and a node then overwrites the disks.
 *
 * Invariants:
 * - A request changes nothing, and stops nothing, unless all of its checks have passed.
 * - A node overwrites the disks only while each of them is to become a snapshot at the next start.
 *   Only a success drops those restores, so any other end leads back to the replaced disks.
 * - Nothing starts the VM, or changes its disks or their snapshots, while a restore is under way.
 * - A restored boot disk gets the vTPM of the disk that it has replaced (snapshot_holding_tpm()).
 * - A recovery or a suspected rollback ends the restore, because the VM may have run since.
 */
#ifndef TCCP_CORE_IN_PLACE_H
#define TCCP_CORE_IN_PLACE_H

#include "tcd/core/registry.h"

static inline bool in_place_is_under_way(const struct vm *vm)
{
    return vm->in_place.chain.size > 0;
}

/* Returns true if a node may overwrite the disks now. */
bool in_place_may_write(const struct vm *vm);
/* Returns why the replaced disks could not be kept, or NULL. */
const char *in_place_failure(const struct vm *vm);
/* Refuses unless a node can restore this backup. It may look at all nodes. */
WARN_UNUSED enum status in_place_check(const struct registry *registry, const struct vm *vm,
                                       uint64_t time_s, struct refusal *ret_refusal);
/* Returns the steady time at which the next replaced disk is to be deleted, or UINT64_MAX. */
uint64_t in_place_next_expiry_s(const struct vm *vm);

/* --- internal to the core --- */

enum refusal_code in_place_request(struct registry *registry, const struct command *command);
enum refusal_code in_place_end(struct registry *registry, const struct command *command);
enum refusal_code in_place_expire(struct registry *registry, const struct command *command);

/* Refuses the commands that would interfere with a restore. */
enum refusal_code in_place_check_command(struct registry *registry, const struct vm *vm,
                                         enum command_kind kind);
/* Lets the overwriting begin if all replaced disks have their snapshots. */
void in_place_advance(struct registry *registry, struct vm *vm);
/* Ends a restore that is under way, as part of another command. `failure` is "" after a success. */
void in_place_close(struct vm *vm, const char *failure);
/* Checks a record that is being loaded. */
bool in_place_is_consistent(const struct vm *vm);

#endif
