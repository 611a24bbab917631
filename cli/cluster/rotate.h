/* `cluster rotate` (docs/operate/rotation.md). It keeps no state, so it can always be run again. */
#ifndef TCCP_CLI_ROTATE_H
#define TCCP_CLI_ROTATE_H

#include "cli/common/cli.h"

enum exit_code cluster_rotate(struct cli *cli);

#endif
