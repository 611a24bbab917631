/* Shows how a VM's policy, networks and name change. */
#ifndef TCCP_CLI_VM_POLICY_H
#define TCCP_CLI_VM_POLICY_H

#include "cli/common/cli.h"

#include "lib/protocol/vm/policy_change.h"

/* Prints a note for each setting that differs, because a file also resets what it leaves out. */
void vm_settings_note_changes(const struct cli *cli, const struct vm_settings *from,
                              const struct vm_settings *to);

#endif
