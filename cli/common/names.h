/*
 * The names of VMs, nodes, networks, disks and users that this user has last seen. Completion and
 * suggestions need them when the key is locked or the coordinator is away.
 *
 * Invariants:
 * - A remembered name is only ever offered to a person. It decides nothing.
 * - A name is checked when it is read, so it has no character that is special to a shell.
 * - A failure to remember is never reported.
 */
#ifndef TCCP_CLI_NAMES_H
#define TCCP_CLI_NAMES_H

#include "cli/common/cli.h"
#include "cli/common/typo.h"

struct name_kind {
    const char *word;        /* what messages call it */
    const char *noun, *verb; /* the command that lists them */
    const char *key;         /* of the name in a row of that list */
};

/* These return NULL for what is not such a name, or such a list. */
const struct name_kind *name_kind_of_argument(const struct cli_command *command, size_t index);
const struct name_kind *name_kind_of_option(const struct option_spec *option);
const struct name_kind *name_kind_listed(const struct cli *cli);

bool name_is_plain(struct view name);
/* Each name is followed by a line feed. The caller frees what names_load() returns. */
void names_store(const struct cli *cli, const struct name_kind *kind, struct view names);
struct bytes names_load(const struct cli *cli, const struct name_kind *kind);
/* Reads the next plain name, or returns false. */
bool names_next(struct reader *names, struct view *ret_name);

/* Remembers the names that a successful command has made, and forgets those that it has removed. */
void names_follow_command(const struct cli *cli);
/* Looks on the command line for a mistyped name that explains this failure. */
struct typo names_find_typo(const struct cli *cli, const struct client_event *failure);

#endif
