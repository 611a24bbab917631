/* Keeps a new, blank VM from taking the place of one that a recovery has forgotten. */
#ifndef TCCP_CLIENT_LAUNCH_FORGOTTEN_H
#define TCCP_CLIENT_LAUNCH_FORGOTTEN_H

#include "lib/client/launch/launch_job.h"

/* Call it before the earlier launch record of this name is retired, which `--again` needs. */
enum exit_code launch_forgotten_check(const struct launch_job *launch);

#endif
