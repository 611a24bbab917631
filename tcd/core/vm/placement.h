/* Placement: which node a VM may run on, and which it should. */
#ifndef TCCP_CORE_PLACEMENT_H
#define TCCP_CORE_PLACEMENT_H

#include "lib/protocol/disk/storage_space.h"
#include "tcd/core/registry.h"

/* What the leader knows about a node besides the state. All zeroes if it knows nothing. */
struct node_outlook {
    uint64_t memory_reserved, disk_reserved; /* bytes, for placements that are not committed yet */
    struct directory_space space;            /* of the file system for its local disks */
};

/* What a VM asks of a node that does not hold it yet. */
struct placement_demand {
    const struct launch_policy *policy;
    struct digest customer;
    const struct vm *vm;       /* NULL for a new one */
    struct digest predecessor; /* of a new one; see rekeys.h */
    uint64_t memory_size;
    uint32_t vcpu_count;
    const struct node *runs_on; /* it moves from there with its memory; NULL: it starts */
    const struct vm *suspended; /* it needs the CPU of this VM's last node; may be NULL */
    struct cpu_reference cpu;   /* of a guest that keeps its memory, if there is a record */
    uint32_t guest_version;     /* 0: any node runs it */
    struct guest_platform platform;
    unsigned network_count;
    const char *networks[GUEST_CARD_COUNT_MAX];
    /* Of a disk that lasts; else zeroes. */
    uint64_t new_disk_size; /* bytes, of those that are yet to be made */
    bool wants_local_disk;  /* They are local even on a node with shared storage. */
    const char *storage;    /* the shared folder that it lies in */
    /* No node but this one before that time: the disk lies there, or may still be written there. */
    uint64_t disk_node, disk_node_until_s;
    /* The VM whose local disks move along, and their bytes with those of their snapshots. */
    const struct vm *moving;
    uint64_t moving_size;
    uint64_t needs; /* the capabilities that its node must have, besides those for its policy */
    /* Only the leader sets this, to choose a node. It is NULL while a command is applied. */
    struct node_outlook (*outlook)(const void *argument, const struct node *node);
    const void *outlook_argument;
};
/* Both point into what they are made of. */
struct placement_demand placement_demand_of_launch(const struct command *launch);
struct placement_demand placement_demand_of(const struct vm *vm, const struct node *runs_on);

/* Does the node satisfy the VM's own policy? REFUSAL_NONE or REFUSAL_NO_PLACEMENT. */
enum refusal_code placement_allows(const struct node *node, const struct launch_policy *policy);

/* Why a node does not take a VM, in the order in which it is looked at. What a node never reported
 * is no reason, unless a guest of version 2 needs it. */
enum objection {
    OBJECTION_NONE,
    OBJECTION_DISK_ELSEWHERE, /* its disk is bound to another node */
    OBJECTION_UNFIT,          /* registry_node_admits() says why */
    OBJECTION_POLICY,         /* the VM's own */
    OBJECTION_IDLE,           /* it runs no VMs at all */
    OBJECTION_CORDONED,       /* no new VMs */
    OBJECTION_DRIVE,          /* it cannot write to its drive */
    OBJECTION_RELEASE,        /* it does not run VMs of that guest version */
    OBJECTION_SECOND_DISKS,   /* ... or VMs that have some */
    OBJECTION_DISK_BACKUPS,   /* ... or those of backups */
    OBJECTION_HEALTH,         /* its software does not look after a VM's health */
    OBJECTION_NO_RECORD,      /* It does not record whose guests it has run. */
    OBJECTION_FIRMWARE,
    OBJECTION_VTPM,
    OBJECTION_CPU_LEVEL,
    OBJECTION_NETWORK,      /* it lacks one of them */
    OBJECTION_STORAGE,      /* it lacks the shared folder */
    OBJECTION_UNMARKED,     /* the directory for its disk is not mounted, or has no mark */
    OBJECTION_LEFTOVER,     /* it has yet to erase what it has of the disk */
    OBJECTION_DISK_SPACE,   /* less is left than a local disk needs */
    OBJECTION_DISK_FULL,    /* the outlook shows no free space for a local disk */
    OBJECTION_CPU,          /* a guest that saw the one CPU does not survive on the other */
    OBJECTION_CPU_FEATURES, /* it lacks the vendor or a feature that the guest has */
    OBJECTION_SPREAD,       /* Another VM of its spread group holds it. */
    OBJECTION_RESERVED,     /* Another tenant's dedicated VM has reserved it. */
    OBJECTION_NOT_FRESH,    /* The VM is dedicated, and the node has or had other tenants. */
    OBJECTION_MEMORY,       /* less is left than it needs */
    OBJECTION_COUNT
};
enum objection placement_objection(const struct registry *registry, const struct node *node,
                                   const struct placement_demand *demand);
/* Could the node run the VM if it were live, had room, and had the VM's disks? */
bool placement_suits(const struct node *node, const struct placement_demand *demand);
bool placement_has_network(const struct host_resources *host, const char *name);
/* What is left for VMs there, bytes; UINT64_MAX where the node never said what it has. */
uint64_t placement_memory_left(const struct node *node);
/* The same for local disks that last. */
uint64_t placement_disk_space_left(const struct node *node);
/* The nominal bytes of the local disks that the VM would bring to the node. */
uint64_t placement_space_needed(const struct node *node, const struct placement_demand *demand);
/* Does a disk that lasts lie in the shared folder, if its VM is launched on this node? */
bool placement_shares_disk(const struct node *node, const struct launch_policy *policy);

/*
 * Returns the best node without an objection, or NULL. `besides` (a node id, or 0) is left out.
 * Nodes are compared by these criteria, in order: being known to have the guest's CPU, room for its
 * disks, as many CPUs as the VM, not being available for dedicated VMs (if any are granted), the
 * smallest share of memory in use with the VM, the fewest VMs, and the earliest entry in the
 * manifest.
 */
const struct node *placement_pick(const struct registry *registry,
                                  const struct placement_demand *demand, uint64_t besides);

/* Would a node, or the `only` one (or NULL), take the VM if it were of guest version 1, and does
 * not run later ones? */
bool placement_is_for_old_node(const struct registry *registry,
                               const struct placement_demand *demand, const struct node *only);

/* Why no node but `besides` (node id, or 0), or not the `only` one (or NULL), takes the VM: a line
 * for people, each node under its reason. Customers know no nodes: they read how many. "" where
 * there are none. */
struct placement_reasons {
    char text[CORE_DETAIL_LENGTH_MAX + 1];
};
struct placement_reasons placement_reasons(const struct registry *registry,
                                           const struct placement_demand *demand,
                                           const struct node *only, uint64_t besides,
                                           bool names_nodes);

/* The same in parts: how many nodes have each objection, or none. */
struct placement_group {
    unsigned count;
    char reason[160];
};
void placement_survey(const struct registry *registry, const struct placement_demand *demand,
                      const struct node *only, struct placement_group ret_groups[OBJECTION_COUNT]);

#endif
