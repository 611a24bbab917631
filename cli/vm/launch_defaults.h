/*
 * What `vm launch` chooses by itself in a context from `join`: the only network, the user's SSH
 * key, and leave to migrate.
 *
 * Invariant: a choice is an option that the user could have typed, and is made only if no option
 * speaks of its subject.
 */
#ifndef TCCP_CLI_LAUNCH_DEFAULTS_H
#define TCCP_CLI_LAUNCH_DEFAULTS_H

#include "cli/common/spec_text.h"

#include "lib/client/session/session.h"

struct launch_defaults {
    struct spec_text text; /* the options of the command line, followed by the choices */
    struct given_option items[OPTION_COUNT_MAX + 3];
    char network[NAME_LENGTH_MAX + 1], ssh_key[PATH_MAX];
};

/* *ret_defaults points into itself, so it must not move. */
enum exit_code launch_defaults_choose(const struct cli *cli, struct client_session *session,
                                      struct launch_defaults *ret_defaults);

#endif
