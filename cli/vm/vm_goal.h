/* Changes under --if-needed, which succeed even if another client reaches their goal first. */
#ifndef TCCP_CLI_VM_GOAL_H
#define TCCP_CLI_VM_GOAL_H

#include "cli/common/vm_command.h"

struct vm_goal {
    const char *what; /* "stop the VM" */
    Tccp__AdminRequest *request;
    ProtobufCBinaryData *id; /* the request's field for the VM's id */
    /* vm is NULL if it no longer exists. Only a command with --if-needed needs this function. */
    bool (*is_reached)(const Tccp__VmStatus *vm, const void *argument);
    const void *argument;
};

/* As vm_change_listed(). With --if-needed, a refusal is no failure if the goal has been reached in
 * the meantime. *ret_response then stays NULL. */
enum exit_code vm_goal_reach(const struct cli *cli, struct client_session *session,
                             const Tccp__VmStatus *vm, const struct vm_goal *goal,
                             struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response);

#endif
