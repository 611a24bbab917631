/*
 * Verifies the protection and the labels of listed VMs with their keys, and remembers the results.
 *
 * Invariants:
 * - Nothing that the coordinator lists can raise a result. It can only cause a new verification.
 * - A result is about the listed id under the listed name and first owner.
 * - A remembered proof speaks only for the run that it was made for. Of a VM that has ended, it is
 *   shown as past, and never as strict.
 * - A VM that fails causes an alert each time, but does not fail the call: anybody can make the
 *   caller an owner of a VM, and must not be able to break the caller's list that way.
 */
#ifndef TCCP_CLIENT_VM_VERIFY_H
#define TCCP_CLIENT_VM_VERIFY_H

#include "lib/client/session/session.h"
#include "lib/client/vm/vm_protection.h"

struct vm_verification {
    struct vm_protection protection;
    /* Its listed labels have to be ignored. Callers without the VM's key cannot tell. */
    bool has_bad_labels;
};

/* Fills in one result for each VM, which may be listed whole or not. For staff, it sends no
 * request. One call for many VMs is much cheaper than one for each, because the proof of a single
 * VM is always fetched again. */
enum exit_code client_vms_verify(struct client_session *session, const Tccp__VmStatus *const *vms,
                                 size_t count, struct vm_verification *ret_results);

#endif
