/*
 * A state that goes on from one member's log, which may lack the last decisions
 * (docs/internals/protocol.md, section 12). What it says of a VM is in doubt until the nodes have
 * shown their copies.
 */
#ifndef TCCP_CORE_RECOVERY_H
#define TCCP_CORE_RECOVERY_H

#include "lib/perimeter/era.h"
#include "tcd/core/registry.h"

enum { RECOVERY_LEVEL = 3 }; /* of its commands */

/* Its record is of an earlier era: nothing is decided about it before VM_LOCATED. */
bool recovery_doubts(const struct registry *registry, const struct vm *vm);
/* ... or no copy was found so far that could go on, and one may still turn up. */
bool recovery_seeks(const struct registry *registry, const struct vm *vm);

/* Whether the VM has a local disk on another node, which no forgotten migration can have moved. */
bool recovery_binds_elsewhere(const struct vm *vm, uint64_t node);

/* A copy of a VM, as its node's inventory has it. */
struct sighting {
    uint64_t node;
    uint64_t generation;       /* the highest that the node has heard of */
    bool is_exact;             /* the rest is known: agents before level 3 do not say it */
    uint64_t grant_generation; /* of its last grant; 0: it never had one */
    uint64_t start_generation; /* 0: its agent does not know */
    bool was_handed_on;        /* all of its state may have gone to a migration's destination */
    bool is_running;           /* under a grant that has not run out */
    /* From the label of its boot disk, as that node has read it; zeroes without one. */
    struct vm_hardware hardware;
    uint64_t disk_writer;
};

/* The copy that goes on, of a VM that is sought. NULL: none of these may. */
const struct sighting *recovery_choose(const struct vm *vm, const struct sighting *sightings,
                                       size_t count);

/* Internal to the core: ROLLBACK_SUSPECTED, BACKUP_FETCHED, RECOVERED and VM_LOCATED. */
enum refusal_code recovery_suspect_rollback(struct registry *registry,
                                            const struct command *command);
enum refusal_code recovery_note_backup(struct registry *registry, const struct command *command);
enum refusal_code recovery_apply(struct registry *registry, const struct command *command);
enum refusal_code recovery_locate(struct registry *registry, const struct command *command);

#endif
