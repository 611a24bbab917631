/*
 * The coordinator's side of dedicated VMs (lib/protocol/vm/tenancy.h). Invariants:
 *
 * - A node's record combines its quoted PCR with every key that was released to it in this boot. So
 *   a guest is in the record before it can take over the agent, and need not wait for a quote.
 * - Within one boot, the record only goes from zero to one tenant, and from there to the stranger.
 * - A dedicated VM reserves each node that has a copy of it or its local disk. While it is lost,
 *   suspended or shut down for maintenance, it also reserves its last node, so that it can return.
 * - A dedicated VM is not placed where it would lock another tenant out of a local disk.
 */
#ifndef TCCP_CORE_DEDICATION_H
#define TCCP_CORE_DEDICATION_H

#include "tcd/core/vm/placement.h"

/* Whether the node has quoted its PCR, and the record shows no other tenant than this one. */
bool dedication_is_clean(const struct node *node, const struct digest *tenant);
/* Whether the node may get keys of this VM, as far as its record goes. */
bool dedication_allows(const struct node *node, const struct vm *vm);
/* OBJECTION_RESERVED, OBJECTION_NOT_FRESH or OBJECTION_NONE. */
enum objection dedication_objection(const struct node *node, const struct placement_demand *demand);
/* Refuses a rekey whose successor could not be launched, while the old VM still runs. */
WARN_UNUSED enum status dedication_check_rekey(const struct registry *registry,
                                               const struct vm *old, const struct digest *customer,
                                               bool has_share, struct refusal *ret_refusal);

/* What the node can offer to a customer who has no VM there. */
enum dedication {
    DEDICATION_NONE, /* It is not closed, too old, or has not quoted its PCR yet. */
    DEDICATION_AVAILABLE,
    DEDICATION_RESERVED,
    DEDICATION_NEEDS_REBOOT,
    DEDICATION_HOLDS_VMS, /* Its record is empty, but VMs are bound to it. */
};
enum dedication dedication_of(const struct node *node);
const char *dedication_name(enum dedication dedication); /* "", "available", "reserved", ... */
/* One of the dedicated VMs that reserve the node, or NULL. */
const struct vm *dedication_holder(const struct node *node);

/* The record after the node has shown more of the same boot. */
struct tenancy_record tenancy_record_merge(struct tenancy_record known,
                                           struct tenancy_record shown);

/* --- internal to the core --- */

/* The VM's key is released to this node. */
void dedication_note_release(struct registry *registry, const struct vm *vm, uint64_t node_id);

#endif
