/*
 * Waits until a VM reaches a state.
 *
 * Invariants:
 * - A wait follows the id of the VM, so another VM that gets its name cannot end the wait.
 * - Every wait answers for the VM's key share, if the caller can (vm_share.h).
 * - A timeout ends only the wait. The operation continues.
 */
#ifndef TCCP_CLIENT_VM_WAIT_H
#define TCCP_CLIENT_VM_WAIT_H

#include "lib/client/vm/vm_find.h"
#include "lib/client/vm/vm_share.h"

struct vm_wait {
    const struct vm_subject *subject;
    const char *until; /* "runs" */
    const char *still; /* what it is at a timeout; NULL: its state */
    const char *hint;  /* for a timeout or an interrupt; NULL suggests `vm get` */
    /* Whether it has come to what is waited for. `vm` is gone afterwards. May ask more itself;
     * whatever is not EXIT_DONE ends the waiting. */
    enum exit_code (*look)(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over);
    void *argument;
    bool (*is_over)(const Tccp__VmStatus *vm); /* instead of look(), if the state alone decides */
    bool takes_end;                            /* a VM that has ended is looked at like any other */
    bool outlasts_restart;                     /* it can still happen after an automatic restart */
    bool takes_suspension;    /* it can happen while the VM is suspended for its health */
    struct share_turn *share; /* for a caller that wants to know what was answered; may be NULL */
};

/* Sets the session's timeout to ten minutes, unless it is fixed. Progress of a copy restarts it. */
void vm_wait_patiently(struct client_session *session);

/*
 * Polls the VM until look() ends the wait or the session's timeout is over. It fails if the VM is
 * gone, or has ended without takes_end.
 */
enum exit_code vm_wait(struct client_session *session, const struct vm_wait *wait);

/* Patiently, until a stop that was asked for is over. hint: as in struct vm_wait. */
enum exit_code vm_wait_for_stop(struct client_session *session, const struct vm_subject *subject,
                                const char *hint);
/* Likewise until a start is. */
enum exit_code vm_wait_for_start(struct client_session *session, const struct vm_subject *subject,
                                 const char *hint);
/* For a change that only a VM which runs or has ended takes: waits, likewise, until a stop or a
 * start that is under way is over. */
enum exit_code vm_wait_for_rest(struct client_session *session, const char *what,
                                const Tccp__VmStatus *vm, bool *ret_has_ended);
/* Answers for the VM's key share for as long as is_needed() holds. A denial is a failure. */
enum exit_code vm_wait_answering(struct client_session *session, const Tccp__VmStatus *vm,
                                 bool (*is_needed)(const Tccp__VmStatus *vm),
                                 struct share_turn *turn);
/* Does that while a node is waiting for the share, as after a restart of its agent. Requests for
 * which the node needs the VM's key begin with this. */
enum exit_code vm_wait_for_share(struct client_session *session, const Tccp__VmStatus *vm);

#endif
