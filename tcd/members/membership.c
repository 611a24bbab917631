#include "tcd/members/membership.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "tcd/members/membership_plan.h"

#include <stdio.h>
#include <stdlib.h>

/* Heartbeats are far more frequent. A member that died longer ago than this does not count. */
enum { CONFIRMED_WITHIN_MS = 250 };

struct membership {
    const struct consensus *consensus;
    bool busy; /* one change at a time */
    uint64_t last_promoted;
};

enum status membership_new(const struct consensus *consensus, struct membership **ret_membership)
{
    struct membership *membership = calloc(1, sizeof *membership);

    if (!membership) {
        return STATUS_NO_MEMORY;
    }
    membership->consensus = consensus;
    *ret_membership = membership;
    return STATUS_OK;
}

void membership_free(struct membership *membership)
{
    free(membership);
}

static void changed(void *argument, enum status status)
{
    struct membership *membership = argument;

    membership->busy = false;
    if (status != STATUS_OK) {
        log_event(LOG_NOTICE, "membership-change-failed", "reason=\"%s\"", status_text(status));
    }
}

static void committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct membership *membership = argument;

    membership->busy = false;
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        log_event(LOG_WARNING, "membership-not-committed", "reason=\"%s\"",
                  outcome ? refusal_name(outcome->verdict) : status_text(status));
    }
}

static void submit(struct membership *membership, struct command *command)
{
    registry_rest(consensus_registry(membership->consensus), &command->rests);
    membership->busy = true;
    consensus_propose(membership->consensus, command, committed, membership);
}

/* --- founding --- */

/* The first member: nobody challenged it but the ETE, which appraised it before it endorsed its
 * seed. */
static struct command first_member_joined(const struct founder *founder)
{
    const struct manifest_member *entry = manifest_member_by_name(founder->manifest, founder->name);
    struct command command = {.kind = COMMAND_MEMBER_JOINED};

    (void)snprintf(command.member_joined.name.text, sizeof command.member_joined.name.text, "%s",
                   entry->name);
    command.member_joined.ek_name = entry->ek_name;
    command.member_joined.ak_name = entry->ak_name;
    command.member_joined.key = founder->key;
    return command;
}

_Static_assert((int)SUCCESSION_COUNT_MAX <= (int)CORE_SUCCESSION_COUNT_MAX,
               "one command takes all successions of a bundle");

static struct command first_documents_applied(const struct in_force_documents *documents)
{
    struct command command = {.kind = documents->succession_count ? COMMAND_SUCCESSION_APPLIED
                                                                  : COMMAND_MANIFEST_APPLIED};
    struct perimeter_change *change = &command.manifest_applied;

    for (size_t i = 0; i < documents->succession_count; i++) {
        change->successions[change->succession_count++] = bytes_view(&documents->successions[i]);
    }
    change->manifest = documents->manifest;
    change->endorsement = documents->endorsement;
    return command;
}

/* True when there was something to do. */
static bool found(struct membership *membership, const struct founder *founder)
{
    const struct registry *registry = consensus_registry(membership->consensus);
    const struct perimeter *perimeter = registry_perimeter(registry);
    struct command command = {0};
    size_t cursor = 0;

    if (!perimeter || !perimeter->adopted) {
        command.kind = COMMAND_PERIMETER_ADOPTED;
        command.perimeter_adopted.root = founder->documents.root;
    } else if (perimeter->manifest_version == 0) {
        command = first_documents_applied(&founder->documents);
    } else if (!registry_member_next(registry, &cursor)) {
        command = first_member_joined(founder);
        registry_rest(registry, &command.rests);
        command.rests.policy = registry_perimeter(registry)->member_policy;
    } else {
        return false;
    }
    submit(membership, &command);
    return true;
}

/* --- the raft configuration --- */

static void start_change(struct membership *membership, enum status status)
{
    membership->busy = status == STATUS_OK;
    if (status != STATUS_OK && status != STATUS_BUSY) {
        log_event(LOG_NOTICE, "membership-change-failed", "reason=\"%s\"", status_text(status));
    }
}

static void carry_out(struct membership *membership, struct membership_step step)
{
    struct replica *replica = membership->consensus->replica;

    switch (step.action) {
    case MEMBERSHIP_WAIT:
        break;
    case MEMBERSHIP_ADD:
        start_change(membership,
                     replica_add(replica, step.raft_id, step.address, changed, membership));
        break;
    case MEMBERSHIP_PROMOTE:
        membership->last_promoted = step.raft_id;
        start_change(membership,
                     replica_assign(replica, step.raft_id, REPLICA_VOTER, changed, membership));
        break;
    case MEMBERSHIP_REMOVE:
        start_change(membership, replica_remove(replica, step.raft_id, changed, membership));
        break;
    case MEMBERSHIP_FORGET:
        submit(membership, &(struct command){.kind = COMMAND_MEMBER_REMOVED,
                                             .member_removed.raft_id = step.raft_id});
        break;
    }
}

void membership_tick(struct membership *membership, const struct founder *founder)
{
    struct roster roster = {.since_ms = time_boot_ms() - CONFIRMED_WITHIN_MS};

    if (membership->busy || found(membership, founder)) {
        return;
    }
    roster.count = consensus_members(membership->consensus, roster.members);
    carry_out(membership, membership_plan(consensus_registry(membership->consensus), &roster,
                                          membership->last_promoted));
}
