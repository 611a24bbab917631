/* Checks of a systemd unit, and of what its daemon has logged. */
#ifndef TCCP_CLI_SERVICE_H
#define TCCP_CLI_SERVICE_H

#include "cli/common/cli.h"

#include "lib/checkup/checkup.h"

/* Checks a unit that should be running. Does nothing on a host without systemd. */
void service_checkup(const struct cli *cli, struct checkup *checkup, const char *unit);

#endif
