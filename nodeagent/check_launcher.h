/* Checks of what a node needs to run VMs. They are here so that the launcher itself stays small. */
#ifndef TCCP_NODEAGENT_CHECK_LAUNCHER_H
#define TCCP_NODEAGENT_CHECK_LAUNCHER_H

#include "nodeagent/config.h"
#include "nodeagent/launcher/settings.h"

#include "lib/checkup/checkup.h"

void launcher_checkup(struct checkup *checkup, const struct launcher_config *config,
                      const struct nodeagent_config *agent);

#endif
