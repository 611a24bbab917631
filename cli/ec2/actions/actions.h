/* The table of actions. Each writes the content of its response, or fails with an error. */
#ifndef TCCP_CLI_EC2_ACTIONS_H
#define TCCP_CLI_EC2_ACTIONS_H

#include "cli/ec2/service/keeper.h"
#include "cli/ec2/wire/caller.h"

/* Carries out an authenticated request, and writes the whole response if it succeeds. It blocks,
 * and many threads may call it at once. */
WARN_UNUSED enum status ec2_action_run(const struct ec2_site *site, struct ec2_keeper *keeper,
                                       struct ec2_caller caller, struct view body,
                                       const char *request_id, struct writer *xml,
                                       struct ec2_error *error);

#endif
