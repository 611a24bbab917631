/*
 * Pending: what must happen outside, derived from the state. Level-triggered: as long as the state
 * says so it is pending, whoever leads, and doing it twice does no harm; each is named by VM,
 * generation and registration, and for a migration by its id.
 */
#ifndef TCCP_CORE_PENDING_H
#define TCCP_CORE_PENDING_H

#include "tcd/core/registry.h"

enum pending_kind {
    PENDING_LAUNCH,  /* the order, with the key, to `node`; DISKS_OPENED where its disk lasts */
    PENDING_GRANT,   /* propose GRANT_ISSUED for `node` */
    PENDING_RESUME,  /* granted: have `node` run it and report RESUMED */
    PENDING_READOPT, /* `node` registered anew: ask for its inventory; then VM_READOPTED or
                        VM_STOPPED */
    PENDING_FENCE,   /* `node` has no lease: when it cannot run any more, VM_FENCED */
    PENDING_STOP,    /* have `node` stop it, then VM_STOPPED */
    PENDING_TICKET_SOURCE,      /* the migration ticket to `node`; MIGRATION_ABORTED when nothing
                                   comes of it for too long */
    PENDING_TICKET_DESTINATION, /* the ticket and the key */
    PENDING_DONE,               /* both reported: propose MIGRATION_DONE */
    PENDING_ABORT,              /* a side of the migration is gone: propose MIGRATION_ABORTED */
    PENDING_REVERT,   /* the owner's copy is lost, `node` has another that may run: propose
                         OWNERSHIP_REVERTED */
    PENDING_DESTROY,  /* have `node` destroy its copy, then COPY_DESTROYED */
    PENDING_EVACUATE, /* its policy has it leave its node: propose MIGRATION_AUTHORIZED to `node` */
    PENDING_WITHDRAW, /* its policy has it paused: propose GRANT_WITHDRAWN */
    PENDING_PAUSE,    /* have `node` freeze it: its grant was withdrawn */
    PENDING_SUSPEND,  /* have `node` save its memory, then VM_STOPPED or VM_SUSPEND_FAILED */
    PENDING_RESTART,  /* it was lost with its node, and its policy has it started anew: propose
                         RESTART_AUTHORIZED to `node` */
    PENDING_ERASE,    /* `disk` is deleted, or `node` has a leftover: have it erase the files, then
                         DISK_ERASED */
    PENDING_SNAPSHOT, /* have `node` take the wanted one, then SNAPSHOT_TAKEN or SNAPSHOT_FAILED */
    PENDING_ASSIGN,   /* the node that was to take it cannot: propose SNAPSHOT_ASSIGNED to `node` */
    PENDING_TIDY,     /* have `node` remove the files that no snapshot needs, then DISK_TIDIED */
    PENDING_KIND_COUNT
};

struct pending {
    enum pending_kind kind;
    const struct vm *vm;
    const struct disk *disk; /* ERASE, SNAPSHOT, ASSIGN, TIDY */
    const struct node *node;
    uint64_t registration; /* of the node, that this is for; messages name it */
    uint64_t generation;
    uint64_t migration; /* 0: none */
};

/* For one VM with all its disks. */
enum { PENDING_COUNT_MAX = 3 + DISK_SLOT_COUNT * (3 + DISK_LEFTOVER_COUNT_MAX) };

/* Is it to be started anew, by itself? Not while another copy is within reach, which
 * may take its place or is to be destroyed, and never after a start that failed. */
bool pending_is_to_restart(const struct registry *registry, const struct vm *vm);

/* How long the guest has to shut down at PENDING_STOP: not at all on a bad node, or where it does
 * not run or is held. */
uint64_t pending_stop_grace_ms(const struct vm *vm, const struct node *owner);

/* Is a new place sought for it, or a node that reaches its files? Then pending_of_vm() looks at all
 * nodes. */
bool pending_seeks_place(const struct registry *registry, const struct vm *vm);

/* What is pending for one VM; the number of entries filled. */
size_t pending_of_vm(const struct registry *registry, const struct vm *vm,
                     struct pending ret_pending[PENDING_COUNT_MAX]);
/* The same for a second disk that is detached or removed: only PENDING_ERASE, without a VM. */
size_t pending_of_detached(const struct registry *registry, const struct disk *disk,
                           struct pending ret_pending[PENDING_COUNT_MAX]);

/*
 * What becomes of a copy that a node says it holds (its inventory), whose launcher met
 * `seen_generation` last. Only after a command that this leader proposed when it had the inventory
 * already was committed (the node's registration or renewal with which it came): a leader that was
 * deposed meanwhile does not know of newer VMs, and would have them destroyed.
 */
enum copy_fate {
    COPY_OWNED,   /* the node owns it: readopted or run by grant */
    COPY_KEEP,    /* frozen: it may still be decided to run (rule c) */
    COPY_DESTROY, /* nothing can make it run again */
    COPY_UNKNOWN, /* the state has never heard of it, or lost it: people decide */
    COPY_SOUGHT,  /* after a recovery: one of those among which recovery_choose() decides */
};
enum copy_fate pending_copy_fate(const struct registry *registry, const struct digest *vm_id,
                                 const struct node *node, uint64_t seen_generation);

/* Members that joined but that the manifest does not name any more, or that joined again: to be
 * removed from the raft configuration, then MEMBER_REMOVED. Starts with *cursor = 0. */
const struct member *pending_member_removal(const struct registry *registry, size_t *cursor);

#endif
