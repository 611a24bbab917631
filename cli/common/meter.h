/* How far a step on this machine has come: on a terminal, a line under its note, gone when the step
 * is. */
#ifndef TCCP_CLI_METER_H
#define TCCP_CLI_METER_H

#include "cli/common/cli.h"

#include "lib/image/image_progress.h"

struct meter {
    struct image_progress progress;
    bool is_shown;
    unsigned percent;
};

/* NULL where nobody would see it. */
const struct image_progress *meter_begin(const struct cli *cli, struct meter *meter);
void meter_end(const struct meter *meter);

#endif
