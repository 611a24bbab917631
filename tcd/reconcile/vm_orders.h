/*
 * What nodes are told about VMs: launch orders with keys, run grants, stops. All of it is derived
 * from the replicated state (core/pending.h), so that a new leader goes on where the old one ended;
 * what is kept here besides can be lost.
 *
 * Release after commit (docs/internals/protocol.md, section 4): vm_orders_release() is the only
 * function that seals a VM's key to a node, and it is called only while applying a release that
 * this leader proposed in its own term; asking again for a release means committing KeyReissued
 * first.
 */
#ifndef TCCP_TCD_VM_ORDERS_H
#define TCCP_TCD_VM_ORDERS_H

#include "lib/protocol/vm/launch_order.h"
#include "tcd/keys/keyring.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/image/store_logins.h"
#include "tcd/state/consensus.h"

struct vm_orders;

/* All that the reconciler depends on. What these point to has to outlive it. */
struct vm_orders_config {
    const struct consensus *consensus; /* reads the registry, and proposes */
    const struct keyring *keyring;     /* signs, and opens tickets */
    struct node_link nodes;            /* sends */
    const struct leases *leases;
    struct token_issuer *tokens; /* receives the token requests among the messages of nodes */
    struct store_logins store_logins;
    uint64_t (*now_ms)(void); /* time_boot_ms() */
};

WARN_UNUSED enum status vm_orders_new(const struct vm_orders_config *config,
                                      struct vm_orders **ret_orders);
void vm_orders_free(struct vm_orders *orders);

/* For node_server_attach(): what nodes say about VMs comes here. */
struct node_vm_callbacks vm_orders_callbacks(struct vm_orders *orders);

/* Every few hundred milliseconds, on the leader: what is pending is proposed, or sent. */
void vm_orders_tick(struct vm_orders *orders, uint64_t now_ms);
/* The same for one VM, at once: a decision about it was just committed. */
void vm_orders_look(struct vm_orders *orders, const struct digest *vm);
/* This member leads from now on, or not: what was in flight is forgotten. */
void vm_orders_restart(struct vm_orders *orders, uint64_t now_ms);

/* Seals the VM's key to its owner (or to the destination of its migration) and sends the order. To
 * be called from the proposal_done of LAUNCH_AUTHORIZED, KEY_REISSUED, VM_READOPTED,
 * RESTART_AUTHORIZED, OWNERSHIP_REVERTED or MIGRATION_AUTHORIZED, and from nowhere else. */
void vm_orders_release(struct vm_orders *orders, const struct digest *vm,
                       enum order_purpose purpose);

/* Can the VM's key still be released at all? STATUS_UNTRUSTED where its ticket was sealed to a
 * seed that the coordinator no longer has. Ask before a decision that would be of no use then. */
typedef void (*ticket_tried)(void *argument, enum status status);
void vm_orders_try_ticket(const struct vm_orders *orders, const struct vm *vm, ticket_tried done,
                          void *argument);

/* The CA certificate of the VM's vTPM, vouched for by the current tc_sign. */
WARN_UNUSED enum status vm_orders_vtpm_ca(const struct vm_orders *orders, const struct vm *vm,
                                          struct bytes *ret_der);

/* The node goes on with its registration on a new connection: orders and grants that were on their
 * way over the old one may be lost, and are sent again. What a grant gives is the same however
 * often it comes. */
void vm_orders_resumed(struct vm_orders *orders, const struct node *node);

/* Whether the VM is lost, and its automatic restart waits neither for a node nor for a delay. This
 * may look at all nodes. */
bool vm_orders_is_restarting(const struct vm_orders *orders, const struct vm *vm);

/* Is a node that is quarantined or revoked still to be told something about its VMs, by their
 * policies? Its connection is kept so long. */
bool vm_orders_obliges(const struct vm_orders *orders, uint64_t registration);

/* From a node, over the connection of this live registration. */
void vm_orders_launched(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_report(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_inventory(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_migration_report(struct vm_orders *orders, const struct node *node,
                                struct view message);
void vm_orders_guest_status(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_disk_notes(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_file_found(struct vm_orders *orders, const struct node *node, struct view message);
void vm_orders_health_measurement(struct vm_orders *orders, const struct node *node,
                                  struct view message);
void vm_orders_migration_ready(struct vm_orders *orders, const struct node *node,
                               struct view message);

/* How a guest is, by the state and by what its node has told this leader. Valid until the next
 * message of a node is taken. */
struct guest_condition {
    bool
        is_allow_pending; /* its node is to have the VM's firewall, and has not said that it does */
    uint64_t panicked_at_s; /* since its last start; 0: it did not */
    const char *problem;    /* with its cards; "": none */
    const char *boot;       /* VmStatus.boot_condition; NULL: none */
    struct view last_words; /* sealed under K_VM */
};
struct guest_condition vm_orders_guest(const struct vm_orders *orders, const struct vm *vm);

/* Likewise, how a guest sees a disk that lasts, while its VM has not ended. */
struct disk_in_guest {
    uint64_t size;       /* bytes; 0: not known, or the guest does not have it yet */
    const char *problem; /* why the guest waits for it; "": it does not */
};
struct disk_in_guest vm_orders_disk(const struct vm_orders *orders, const struct disk *disk);

/* How far the copy has come that is being made of a disk: for its wanted snapshot, or for the
 * migration of local ones, which the first has for all. Zeroes until its node has told this leader.
 */
struct copy_progress {
    uint64_t copied_size, size; /* bytes; both may rise, and the first is never the greater */
};
struct copy_progress vm_orders_copy_progress(const struct vm_orders *orders,
                                             const struct disk *disk);

/* Of the VM's open migration, or else of its last one. NULL if the source has not told this leader.
 * It is valid until the event loop continues. */
Tccp__MigrationProgress *vm_orders_migration_progress(const struct vm_orders *orders,
                                                      const struct vm *vm);

/* Is the state about to learn what a node runs? Then `done` is called at the next tick, or with a
 * failure when the leadership ends before. */
typedef void (*hosts_awaited)(void *argument, enum status status);
bool vm_orders_await_hosts(struct vm_orders *orders, hosts_awaited done, void *argument);
/* The node's last report, with what the command level keeps out of the state. For display only. */
const struct host_resources *vm_orders_reported_host(const struct vm_orders *orders,
                                                     const struct node *node);

/* An owner's request for one look at a VM. */
struct health_question {
    bool wants[PROPERTY_COUNT];
    struct digest nonce;
    /* Called once, and never before vm_orders_attest() has returned. STATUS_OK: the VM's last
     * verdicts about these properties are of a look that began after the question. STATUS_REFUSED:
     * it does not run any more. May be NULL. */
    void (*answered)(void *argument, enum status status);
    void *argument;
};
/* Of a VM that is measurable (tcd/core/health/health.h). STATUS_BUSY: too many wait for it. */
WARN_UNUSED enum status vm_orders_attest(struct vm_orders *orders, const struct vm *vm,
                                         const struct health_question *question);

/* A VM that a node holds and the state does not know, frozen there (vm_unknown.c). */
struct unknown_vm {
    struct {
        struct digest vm;
        uint64_t node;   /* id */
    } copy;              /* key */
    uint64_t generation; /* the highest that its node has seen */
    uint64_t found_at_s;
    bool is_condemned; /* an operator had it destroyed; its node has not said yet that it is */
};
/* As far as their nodes have told this leader. Starts with *cursor = 0. */
const struct unknown_vm *vm_orders_unknown_next(const struct vm_orders *orders, size_t *cursor);
bool vm_orders_has_unknown(const struct vm_orders *orders, const struct digest *vm);
/* Once that is committed as an operator's decision. */
void vm_orders_destroy_unknown(struct vm_orders *orders, const struct digest *vm);

/* Has the node prove once more that it runs the VM: it has moved since it was launched, or this
 * leader was not there then. */
void vm_orders_prove(struct vm_orders *orders, const struct vm *vm);
/* The customer's proof of who runs the VM, for its present generation; STATUS_NOT_READY while that
 * node has not reported to this leader. */
WARN_UNUSED enum status vm_orders_proof(const struct vm_orders *orders, const struct vm *vm,
                                        struct bytes *ret_proof);

#endif
