/* `vm suspend`, and what other commands need to know about a VM that is suspended to disk. */
#ifndef TCCP_CLI_VM_SUSPEND_H
#define TCCP_CLI_VM_SUSPEND_H

#include "cli/common/vm_command.h"

enum exit_code vm_suspend(struct cli *cli);
/* `vm start` of a VM that was looked up, which resumes a suspended one. */
enum exit_code vm_start_listed(struct cli *cli, struct client_session *session,
                               const Tccp__VmStatus *vm);
/* Waits until a suspension that is under way has succeeded, or reports why it has not. */
enum exit_code vm_wait_for_suspension(struct cli *cli, struct client_session *session,
                                      const struct vm_subject *subject);

#endif
