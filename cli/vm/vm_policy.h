/* Shows how a VM's settings change. */
#ifndef TCCP_CLI_VM_POLICY_H
#define TCCP_CLI_VM_POLICY_H

#include "cli/common/cli.h"

#include "lib/client/vm/vm_owner.h"

/* Prints a note for each setting that differs, because a file also resets what it leaves out. */
enum exit_code vm_note_changes(const struct cli *cli, const struct owned_vm *vm,
                               const struct vm_settings *to, const struct boot_data *to_boot);

#endif
