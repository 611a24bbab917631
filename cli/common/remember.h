/*
 * What was seen of each perimeter, in ~/.local/state/tccp/PERIMETER.seen and PERIMETER.succession:
 * nothing older is accepted from then on (docs/internals/protocol.md, section 1).
 */
#ifndef TCCP_CLI_REMEMBER_H
#define TCCP_CLI_REMEMBER_H

#include "cli/common/cli.h"

#include "lib/perimeter/root.h"

/* What was seen, if anything, and the succession pin of the settings. Reports a damaged file. */
enum exit_code remember_load(const struct cli *cli, const struct digest *perimeter_id,
                             struct perimeter_memory *ret_memory);
/* Takes in what was verified. */
enum exit_code remember(const struct cli *cli, const struct perimeter_root *root,
                        const struct perimeter_memory *seen);

/* Records that a valid statement on closed members was seen. It has a file of its own,
 * PERIMETER.closed, because released clients refuse additions to PERIMETER.seen. A failure is only
 * a warning, so that a read-only home directory does not prevent a launch. */
void remember_closed(const struct cli *cli, const struct digest *perimeter_id);
bool remember_was_closed(const struct digest *perimeter_id);

#endif
