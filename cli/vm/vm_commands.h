/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_VM_COMMANDS_H
#define TCCP_CLI_VM_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code vm_launch_run(struct cli *cli);
enum exit_code vm_proof(struct cli *cli);
enum exit_code vm_list(struct cli *cli);
enum exit_code vm_get(struct cli *cli);
enum exit_code vm_migrate(struct cli *cli);
enum exit_code vm_allow(struct cli *cli);
enum exit_code vm_resize(struct cli *cli);
enum exit_code vm_reboot(struct cli *cli);
enum exit_code vm_stop(struct cli *cli);
enum exit_code vm_start(struct cli *cli);
enum exit_code vm_suspend(struct cli *cli);
enum exit_code vm_resume_run(struct cli *cli);
enum exit_code vm_delete_run(struct cli *cli);

#endif
