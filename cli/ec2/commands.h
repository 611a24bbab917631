/* The commands of tccp-ec2 that change or show an account, and exit. */
#ifndef TCCP_CLI_EC2_COMMANDS_H
#define TCCP_CLI_EC2_COMMANDS_H

#include "cli/ec2/options.h"

/* The site's store has to be open. */
enum exit_code ec2_command_run(struct ec2_site *site, const struct ec2_options *options);

/* Reports an error as the failure of the program. */
enum exit_code ec2_error_report(const struct ec2_site *site, const struct ec2_error *error);

#endif
