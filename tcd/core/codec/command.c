#include "tcd/core/codec/command.h"

#include "lib/base/envelope.h"
#include "tcd/core/cluster/documents.h"

#include <stdlib.h>

static const struct {
    const char *name;
    unsigned rests, roles;
} kinds[COMMAND_KIND_COUNT] = {
#define X(kind, kind_name, kind_rests, kind_roles)                                                 \
    [COMMAND_##kind] = {kind_name, kind_rests, kind_roles},
    COMMAND_LIST(X)
#undef X
};

const char *command_kind_name(enum command_kind kind)
{
    ASSERT(kind < COMMAND_KIND_COUNT);
    return kinds[kind].name;
}

unsigned command_kind_rests(enum command_kind kind)
{
    ASSERT(kind < COMMAND_KIND_COUNT);
    return kinds[kind].rests;
}

unsigned command_kind_roles(enum command_kind kind)
{
    ASSERT(kind < COMMAND_KIND_COUNT);
    return kinds[kind].roles;
}

const char *user_role_name(enum user_role role)
{
    static const char *const names[USER_ROLE_COUNT] = {
        [USER_OPERATOR] = "operator",
        [USER_CUSTOMER] = "customer",
        [USER_AUDITOR] = "auditor",
    };

    ASSERT(role < USER_ROLE_COUNT);
    return names[role];
}

const char *quota_bound_name(enum quota_bound bound)
{
    static const char *const names[BOUND_COUNT] = {
        [BOUND_VMS] = "vms",   [BOUND_MEMORY] = "memory",       [BOUND_VCPUS] = "vcpus",
        [BOUND_DISK] = "disk", [BOUND_ADDRESSES] = "addresses", [BOUND_DEDICATED] = "dedicated",
    };

    ASSERT(bound < BOUND_COUNT);
    return names[bound];
}

void read_command_cleanup(struct command *command)
{
    if (command->kind == COMMAND_RENEWAL_BATCH) {
        free(command->renewal_batch.items);
    } else if (command->kind == COMMAND_DISKS_NOTED) {
        free(command->disks_noted.items);
    } else if (command->kind == COMMAND_RECOVERED) {
        free(command->recovered.facts.items);
    } else if (command->kind == COMMAND_FACTS_RECALLED) {
        free(command->facts_recalled.items);
    } else if (command->kind == COMMAND_HOST_REPORTED) {
        free(command->host_reported.networks);
    } else if (command->kind == COMMAND_MANIFEST_APPLIED ||
               command->kind == COMMAND_ENDORSEMENT_APPLIED ||
               command->kind == COMMAND_SUCCESSION_APPLIED) {
        manifest_facts_free(command->manifest_applied.manifest_facts);
        free(command->manifest_applied.endorsement_facts);
    }
}

void command_free(struct command *command)
{
    if (command) {
        read_command_cleanup(command);
        envelope_free(command->message);
        free(command);
    }
}
