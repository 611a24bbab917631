/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_POLICY_COMMANDS_H
#define TCCP_CLI_POLICY_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code policy_learn_run(struct cli *cli);
enum exit_code policy_predict_run(struct cli *cli);
enum exit_code policy_try_run(struct cli *cli);
enum exit_code policy_diff_run(struct cli *cli);
enum exit_code policy_stage(struct cli *cli);
enum exit_code policy_enable(struct cli *cli);
enum exit_code policy_rollback(struct cli *cli);
enum exit_code policy_upload(struct cli *cli);
enum exit_code policy_list(struct cli *cli);
enum exit_code policy_download(struct cli *cli);

#endif
