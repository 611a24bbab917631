/*
 * The state's part in a VM's labels (lib/protocol/vm/vm_labels.h). It stores the signed document
 * without reading it. These have nothing to do with the labels that nodes keep beside a disk.
 *
 * Invariants:
 * - Only an owner changes them. The leader has checked that the actor is the signer.
 * - Each change has the next number, so two owners cannot overwrite each other's change unseen.
 */
#ifndef TCCP_CORE_LABELS_H
#define TCCP_CORE_LABELS_H

#include "tcd/core/registry.h"

enum refusal_code labels_change(struct registry *registry, const struct command *command);
void labels_forget(struct vm *vm);
/* Of a record that is being restored. */
bool labels_are_consistent(const struct vm *vm);

#endif
