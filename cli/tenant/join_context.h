/*
 * The context's file that `join` writes. It is a draft until the user is admitted.
 *
 * Invariant: a file is replaced only while it is, byte for byte, a draft of `join`.
 */
#ifndef TCCP_CLI_JOIN_CONTEXT_H
#define TCCP_CLI_JOIN_CONTEXT_H

#include "cli/common/cli.h"

#include "lib/perimeter/bundle.h"
#include "lib/settings/user_settings.h"

struct join_context {
    /* The caller sets these. */
    struct address_list addresses;
    struct digest perimeter_id;
    bool needs_closed_hosts;
    bool needs_strict;       /* A draft does not have it. */
    char identity[PATH_MAX]; /* That of an existing file replaces it. */

    char path[PATH_MAX];
    bool exists, is_draft;
};

/* Fails if the file exists and is for another perimeter, or allows more than was asked for. */
enum exit_code join_context_open(const struct cli *cli, struct join_context *context);
/* The next two leave a file alone that is not a draft. */
enum exit_code join_context_begin(const struct cli *cli, struct join_context *context);
/* Adds the addresses of the other members, so that the context outlives the one that was named. It
 * also pins the key holders' succession, which then holds on any machine that gets the file. */
enum exit_code join_context_finish(const struct cli *cli, const struct join_context *context,
                                   const struct bundle *bundle);

#endif
