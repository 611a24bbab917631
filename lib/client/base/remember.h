/*
 * What was seen of each perimeter, in the state directory's PERIMETER.seen and
 * PERIMETER.succession: nothing older is accepted from then on (docs/internals/protocol.md, section
 * 1).
 */
#ifndef TCCP_CLIENT_REMEMBER_H
#define TCCP_CLIENT_REMEMBER_H

#include "lib/client/base/context.h"
#include "lib/perimeter/bundle.h"

/* What the user has pinned. The succession pin may be empty. */
struct trust_anchor {
    struct digest perimeter_id;
    struct succession_pin succession;
};

/* Sets the id and the memory of the expectation. Reports a damaged file. */
enum exit_code remember_load(const struct client_context *client, const struct trust_anchor *anchor,
                             struct bundle_expectation *expectation);
/* Takes in what was verified. */
enum exit_code remember(const struct client_context *client, const struct perimeter_root *root,
                        const struct perimeter_memory *seen);

/* Records that a valid statement on closed members was seen. It has a file of its own,
 * PERIMETER.closed, because released clients refuse additions to PERIMETER.seen. A failure is only
 * a warning, so that a read-only home directory does not prevent a launch. */
void remember_closed(const struct client_context *client, const struct digest *perimeter_id);
bool remember_was_closed(const struct client_context *client, const struct digest *perimeter_id);

/* The path of PERIMETER and a suffix in the state directory; see client_state_path(). */
bool remember_path(const struct client_context *client, const struct digest *perimeter_id,
                   const char *suffix, char ret_path[PATH_MAX]);

#endif
