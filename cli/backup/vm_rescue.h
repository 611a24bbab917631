/* `vm rescue` makes a backup from the directories of disks, without a coordinator. */
#ifndef TCCP_CLI_VM_RESCUE_H
#define TCCP_CLI_VM_RESCUE_H

#include "cli/common/cli.h"

enum exit_code vm_rescue(struct cli *cli);

#endif
