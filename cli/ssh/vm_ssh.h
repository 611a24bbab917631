/* `vm ssh`: ssh(1) to a VM, with the one host key that the VM can have. */
#ifndef TCCP_CLI_VM_SSH_H
#define TCCP_CLI_VM_SSH_H

#include "cli/common/cli.h"

enum { SSH_PORT = 22 };

/* Those of ssh, by their letters; but for the ones that every command of tccpctl has. */
extern const struct option_spec vm_ssh_options[];

/* Returns only where ssh was not started. */
enum exit_code vm_ssh(struct cli *cli);

#endif
