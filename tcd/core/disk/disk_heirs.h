/*
 * Local disks outlive their node's TPM (docs/internals/disk-protocol.md, "A node is replaced").
 *
 * The heir of a node that is out of the manifest is the node in the manifest with the same name.
 * It inherits the files that the state records on the former node. Invariants:
 *
 * - A VM changes its node only after it has ended and no grant can let it run on the former node.
 * - The remembered state of a disk does not change, so the heir opens only the same files.
 * - The disk is never also recorded as a leftover of its own node, which would have it erased.
 */
#ifndef TCCP_CORE_DISK_HEIRS_H
#define TCCP_CORE_DISK_HEIRS_H

#include "tcd/core/registry.h"

/* False if no node can have an heir. This spares the caller a pass over all disks. */
bool registry_has_former_nodes(const struct registry *registry);
/* The node in the manifest that has the name of this one, which is out of it; or NULL. */
const struct node *node_heir(const struct registry *registry, const struct node *former);
/* A node that can inherit files of this disk now, or NULL. A boot disk stands for all disks of its
 * VM, so the answer for an attached data disk is NULL. */
const struct node *disk_heir(const struct registry *registry, const struct disk *disk);

/* --- internal to the core --- */

enum refusal_code disk_inherit(struct registry *registry, const struct command *command);

#endif
