/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_DISK_COMMANDS_H
#define TCCP_CLI_DISK_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code vm_disk_list(struct cli *cli);
enum exit_code vm_disk_add(struct cli *cli);
enum exit_code vm_disk_attach(struct cli *cli);
enum exit_code vm_disk_detach(struct cli *cli);
enum exit_code vm_disk_remove(struct cli *cli);
enum exit_code vm_disk_copies(struct cli *cli);
enum exit_code vm_disk_discard(struct cli *cli);

#endif
