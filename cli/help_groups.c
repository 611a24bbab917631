/* The roles by which help groups commands, and the subjects by which it groups a launch's options.
 */
#include "cli/commands.h"

#include <string.h>

enum { GROUP_SIZE_MAX = 16 };

struct group {
    const char *heading;
    const char *members[GROUP_SIZE_MAX];
};

/* A member is a noun, or a noun and a verb, which takes precedence. */
static const struct group roles[] = {
    {"Customers",
     {"join", "vm", "image", "token", "user new", "user enroll", "user replace-key",
      "user former-key"}},
    {"Operators",
     {"node", "user", "network", "quota", "cluster", "perimeter", "policy", "site", "host",
      "upgrade-check", "doctor", "support", "audit import", "audit prune"}},
    {"Key holders", {"ete"}},
    {"Auditors", {"audit", "perimeter verify", "perimeter show", "perimeter diff"}},
    {"Everyone", {NULL}},
};

static const struct group subjects[] = {
    {"The VM",
     {"name", "vcpu", "memory", "label", "carry", "vtpm", "watchdog", "firmware", "cpu",
      "machine"}},
    {"Its image",
     {"checksum", "format", "key-file", "signed-by", "location", "image", "out", "snapshot",
      "complete", "allow-incomplete", "from", "region", "login-file", "ca", "launched-by"}},
    {"Disks", {"disk", "disk-size", "ephemeral", "leave-out"}},
    {"Network and login",
     {"network", "private", "allow", "ssh-key", "user-data", "hostname", "tokens", "token-issuer"}},
    {"Protection",
     {"needs-host-profile", "needs-strict", "allow-ordinary-hosts", "share", "share-key",
      "second-key", "dedicated"}},
    {"Placement and migration",
     {"node", "policy", "require", "spread", "may-migrate", "migrate", "max-pause", "may-suspend"}},
    {"Failures",
     {"on-lost-lease", "on-quarantine", "after", "may-restart", "restart", "may-revert"}},
    {"Health checks",
     {"on-unhealthy", "attest-every", "cpu-share", "forbid-tracing", "unknown-is-bad"}},
    {"Other options", {NULL}},
};

/* Returns the last group if none has this member. */
static size_t group_of(const struct group *groups, const char *member)
{
    size_t index = 0;

    for (; groups[index].members[0]; index++) {
        for (size_t i = 0; i < GROUP_SIZE_MAX && groups[index].members[i]; i++) {
            if (strcmp(groups[index].members[i], member) == 0) {
                return index;
            }
        }
    }
    return index;
}

const char *help_role_at(size_t index)
{
    return index < ARRAY_SIZE(roles) ? roles[index].heading : NULL;
}

static size_t role_of(const struct cli_command *command)
{
    const size_t role =
        group_of(roles, phrase_of("%s %s", command->noun, command->verb ?: "").text);

    return roles[role].members[0] ? role : group_of(roles, command->noun);
}

/* The role's nouns come in the order of its members, and all other commands after them. */
const struct cli_command *help_command_at(size_t role, size_t index)
{
    const char *const *members = roles[role].members;
    const struct cli_command *command;

    for (size_t place = 0; place == 0 || members[place - 1]; place++) {
        for (size_t i = 0; (command = command_at(i)); i++) {
            size_t own = 0;

            while (members[own] && strcmp(members[own], command->noun) != 0) {
                own++;
            }
            if (own == place && role_of(command) == role && index-- == 0) {
                return command;
            }
        }
    }
    return NULL;
}

const char *help_subject_at(size_t index)
{
    return index < ARRAY_SIZE(subjects) ? subjects[index].heading : NULL;
}

/* An option that turns another off has the same subject. */
size_t help_subject_of(const struct option_spec *option)
{
    return group_of(subjects, option->name + (strncmp(option->name, "no-", 3) == 0 ? 3 : 0));
}

bool help_has_subjects(const struct cli_command *command)
{
    return command_is(command, "vm", NULL) &&
           option_find_in(command->options, "on-lost-lease", strlen("on-lost-lease"));
}
