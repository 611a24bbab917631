/* Changing a stopped VM's policy, networks and name (ADR 169). */
#ifndef TCCP_CLI_VM_POLICY_H
#define TCCP_CLI_VM_POLICY_H

#include "cli/common/vm_command.h"

#include "lib/client/vm/vm_owner.h"

/* Reports why the caller cannot give the VM these settings, even once it is stopped, and warns of
 * settings that would have no effect. */
enum exit_code vm_policy_check(const struct cli *cli, const struct owned_vm *vm,
                               const struct vm_settings *wanted);
/* Signs and sends the change. The VM must be stopped by now. Prints nothing on standard output. */
enum exit_code vm_policy_change(const struct cli *cli, struct client_session *session,
                                const struct owned_vm *vm, const struct vm_settings *wanted);

/* Prints a note for each setting that differs, because a file also resets what it leaves out. */
void vm_settings_note_changes(const struct cli *cli, const struct vm_settings *from,
                              const struct vm_settings *to);

#endif
