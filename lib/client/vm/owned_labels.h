/*
 * Verifies and changes the labels of a VM that the caller owns.
 *
 * Invariant: a client signs only labels that its user has named, or that it has verified.
 */
#ifndef TCCP_CLIENT_OWNED_LABELS_H
#define TCCP_CLIENT_OWNED_LABELS_H

#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/vm/vm_labels.h"

/* The VM's labels, if one of its owners has signed them. Reports nothing. */
WARN_UNUSED enum status owned_labels_verify(const struct owned_vm *vm, struct vm_labels *ret_labels,
                                            struct refusal *refusal);
/* The same, but a failure is reported. */
enum exit_code owned_labels_read(const struct client_context *client, const struct owned_vm *vm,
                                 struct vm_labels *ret_labels);
/* The digest for which the next owner list can vouch. */
struct digest owned_labels_digest(const struct owned_vm *vm);
/* For a VM from a list, which lacks its owners, so this asks for them. If the labels fail the
 * verification, it only warns: anybody can make the caller an owner of a VM, and must not be able
 * to break the caller's list that way. */
enum exit_code owned_labels_confirm(struct client_session *session, const Tccp__VmStatus *vm,
                                    bool *ret_are_verified);

/* Fails if the perimeter is too old for labels. */
enum exit_code owned_labels_require_level(struct client_session *session);
/* Replaces all labels of the VM, unless they have changed since it was opened. */
enum exit_code owned_labels_set(struct client_session *session, const struct owned_vm *vm,
                                const struct vm_labels *labels);

#endif
