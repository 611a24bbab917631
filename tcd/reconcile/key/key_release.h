/*
 * The only place where a VM's key is sealed to a node (docs/internals/protocol.md, section 4).
 *
 * Invariants:
 * - A key is released only after this leader has committed the release in its own term. Sending it
 *   again takes another commit, of KEY_REISSUED.
 * - The ticket is opened for a release only after a majority has confirmed the leader once more,
 *   and only if the generation and the recipient's registration are still those of the commit.
 * - The policy that the customer sealed, or that an owner has signed since, must allow the node.
 *   The state's copy of the policy is not enough.
 * - The keys of the disks alone also go to a node that backs them up, under the same checks.
 * - An order counts as sent only once the link to the node has accepted it.
 */
#ifndef TCCP_TCD_KEY_RELEASE_H
#define TCCP_TCD_KEY_RELEASE_H

#include "lib/crypto/x509_vtpm.h"
#include "lib/protocol/disk/disk_keys.h"
#include "lib/protocol/order/launch_order.h"
#include "lib/protocol/order/launch_proof.h"
#include "lib/protocol/vm/ticket.h"
#include "tcd/reconcile/base/throttle.h"
#include "tcd/reconcile/share/share_waits.h"

/* The last launch order that this leader has sent for a VM. */
struct sent_order {
    struct digest digest;         /* H(order); zero if there is none */
    uint64_t generation;          /* 0 if there is none, or if it may be lost */
    uint8_t nonce[VM_NONCE_SIZE]; /* n_U, for the customer's report */
    struct policy_version policy;
    bool needs_closed_hosts; /* by the ticket's own policy */
    bool is_dedicated;       /* likewise */
    bool is_acknowledged;    /* The destination of a migration has it, and is ready. */
    bool owes_proof;         /* It was for a migration, and no proof has been requested since. */
    bool was_withheld;       /* The last release was given up, because the state had moved. */
    uint64_t attempted_ms;   /* when a release was last proposed, begun or sent */
};

enum key_recipient { KEY_FOR_OWNER, KEY_FOR_DESTINATION };

struct key_release *key_release_new(struct reconcile_context *context,
                                    const struct share_waits *waits);

/* Seals the key to the VM's owner, or to the destination of its migration, and sends the order.
 * Call it only from the proposal_done of LAUNCH_AUTHORIZED, KEY_REISSUED, VM_READOPTED,
 * RESTART_AUTHORIZED, OWNERSHIP_REVERTED or MIGRATION_AUTHORIZED. */
void key_release_begin(struct key_release *keys, const struct digest *vm_id,
                       enum order_purpose purpose);
/* Proposes KEY_REISSUED if the node is connected and the last attempt is old enough. Time that the
 * node spends waiting for the VM's key share does not count. */
void key_release_repeat(struct key_release *keys, const struct vm *vm, const struct node *node,
                        enum key_recipient recipient, uint64_t interval_ms);
/* Has the node prove again that it runs the VM, which it does in answer to a new order. */
void key_release_request_proof(struct key_release *keys, const struct vm *vm);
/* After a suspected rollback, a new proof shows that the guest still runs, so that its next
 * start or resume needs no consent. Each leader asks once. Returns true while it has yet to ask. */
bool key_release_confirm_run(struct key_release *keys, const struct vm *vm);

/* The result is never NULL, and reflects later releases too. This schedules a visit. */
const struct sent_order *key_release_last(struct key_release *keys, const struct vm *vm);
bool key_release_needs_closed_hosts(const struct key_release *keys, const struct vm *vm);
void key_release_acknowledged(struct key_release *keys, const struct vm *vm);
void key_release_assume_lost(struct key_release *keys, const struct vm *vm);

/* Finds out whether the key can still be released. The status is STATUS_UNTRUSTED if the ticket was
 * sealed to a seed that the coordinator no longer has. */
typedef void (*ticket_tried)(void *argument, enum status status);
void key_release_try_ticket(const struct key_release *keys, const struct vm *vm, ticket_tried done,
                            void *argument);
/* For sealing and opening the VM's boxes on this member. The key in the result must not leave it.
 */
WARN_UNUSED enum status key_release_open_ticket(const struct key_release *keys, const struct vm *vm,
                                                const struct launch_request *request,
                                                struct ticket *ret_ticket);
/* Describes a disk of a VM for disk_keys_open(). The result points into the disk. */
struct disk_keys key_release_disk_keys(const struct disk *disk);
/* Seals the layer keys of the disks in the VM's backup attempt to the node, or with a share the
 * ticket's part of K_VM. Call it only after a majority has confirmed this leader. It refuses unless
 * the state has released them to that node. */
WARN_UNUSED enum status key_release_for_backup(struct key_release *keys, const struct vm *vm,
                                               const struct node *node, struct bytes *ret_sealed,
                                               struct refusal *ret_refusal);
/* The CA certificate of the VM's vTPM, vouched for by the current tc_sign. */
WARN_UNUSED enum status key_release_vtpm_ca(const struct key_release *keys, const struct vm *vm,
                                            enum vtpm_ca_form form, struct bytes *ret_der);

#endif
