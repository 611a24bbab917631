/*
 * The request, the result and the steps that all changes of a VM share.
 *
 * Invariants:
 * - The word is resolved once. The change and the wait then use the id of that VM.
 * - With if_needed, a change succeeds even if another client reaches its goal first.
 */
#ifndef TCCP_CLIENT_VM_GOAL_H
#define TCCP_CLIENT_VM_GOAL_H

#include "lib/client/vm/vm_wait.h"

struct vm_target {
    const char *word; /* the name or id of the VM */
    bool if_needed;
    bool waits; /* until the change has taken effect; see vm_wait_patiently() */
    /* A shutdown does not begin while the guest waits for its disk, and outlasts a later wait. */
    bool refuses_power_cut;
};

/* Pass it zeroed, and free it even after a failure. */
struct vm_result {
    Tccp__AdminResponse *listing;
    const Tccp__VmStatus *vm; /* in the listing, so from before the change */
    struct vm_subject subject;
    Tccp__AdminResponse *response; /* It holds Done, or is NULL if no change was needed. */
};
void vm_result_free(struct vm_result *result);
DEFINE_OWN_VALUE(vm_result, vm_result_free)

struct vm_goal {
    const char *what; /* "stop the VM" */
    Tccp__AdminRequest *request;
    ProtobufCBinaryData *id; /* the request's field for the VM's id */
    /* vm is NULL if it no longer exists. Without this function, if_needed has no effect. */
    bool (*is_reached)(const Tccp__VmStatus *vm, const void *argument);
    const void *argument;
};

/* Sets the listing and the VM of the result. */
enum exit_code vm_target_find(struct client_session *session, const struct vm_target *target,
                              struct vm_result *result);
/* Sends the change for result->vm, and sets the rest of the result. */
enum exit_code vm_goal_reach(struct client_session *session, const struct vm_target *target,
                             const struct vm_goal *goal, struct vm_result *result);
/* Waits if the target asks for that. The subject of `wait` is taken from the result. */
enum exit_code vm_target_await(struct client_session *session, const struct vm_target *target,
                               const struct vm_result *result, struct vm_wait wait);

#endif
