/* The verbs of `tccpctl host`. The table in host_commands.c says what each of them does. */
#ifndef TCCP_CLI_HOST_COMMANDS_H
#define TCCP_CLI_HOST_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code host_check_run(struct cli *cli);
enum exit_code host_image_run(struct cli *cli);
enum exit_code host_status_run(struct cli *cli);
enum exit_code host_log_run(struct cli *cli);
enum exit_code host_identity_run(struct cli *cli);
enum exit_code host_evidence_run(struct cli *cli);
enum exit_code host_configure_run(struct cli *cli);
enum exit_code host_update_run(struct cli *cli);
enum exit_code host_service_run(struct cli *cli);
enum exit_code host_reboot_run(struct cli *cli);
enum exit_code host_poweroff_run(struct cli *cli);
enum exit_code host_wipe_run(struct cli *cli);

#endif
