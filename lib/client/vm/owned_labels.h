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
/* The same for a document from elsewhere, which may be empty. */
WARN_UNUSED enum status owned_labels_verify_document(const struct owned_vm *vm,
                                                     ProtobufCBinaryData bytes,
                                                     struct vm_labels *ret_labels,
                                                     struct refusal *refusal);
/* Like owned_labels_verify(), but a failure is reported. */
enum exit_code owned_labels_read(const struct client_context *client, const struct owned_vm *vm,
                                 struct vm_labels *ret_labels);
/* The digest for which the next owner list can vouch. */
struct digest owned_labels_digest(const struct owned_vm *vm);
/* Whether an owner has signed these labels, which a list showed for the VM. */
bool owned_labels_hold(const struct owned_vm *vm, ProtobufCBinaryData document);

/* Fails if the perimeter is too old for labels. */
enum exit_code owned_labels_require_level(struct client_session *session);
/* Replaces all labels of the VM, unless they have changed since it was opened. */
enum exit_code owned_labels_set(struct client_session *session, const struct owned_vm *vm,
                                const struct vm_labels *labels);

#endif
