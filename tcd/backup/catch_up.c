#include "tcd/backup/catch_up.h"

#include "lib/perimeter/closed_members.h"
#include "tcd/state/split_bundle.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static enum status documents_combine(const struct in_force *base, const struct in_force *endorsing,
                                     uint64_t now_s, struct in_force **ret_documents)
{
    OWN(split_bundle) struct split_bundle parts = {0}, other = {0};
    struct in_force_documents documents;

    TRY(split_bundle_of(bytes_view(&base->bundle_bytes), &parts));
    TRY(split_bundle_of(bytes_view(&endorsing->bundle_bytes), &other));
    documents = split_bundle_documents(&parts);
    documents.endorsement = bytes_view(&other.endorsement);
    return in_force_new(&documents, &base->bundle->root.id, now_s, ret_documents, NULL);
}

static bool endorses_same_seed(const struct bundle *bundle, const struct bundle *of_backup)
{
    const struct digest seed = endorsement_seed(&bundle->endorsement);
    const struct digest backup_seed = endorsement_seed(&of_backup->endorsement);

    return bundle->has_endorsement && digest_equal(&seed, &backup_seed);
}

enum status catch_up_documents(const struct in_force *of_backup, const struct in_force *configured,
                               uint64_t now_s, struct in_force **ret_documents,
                               struct refusal *ret_refusal)
{
    const struct bundle *saved = of_backup->bundle, *given = configured->bundle;
    const bool is_given_later =
        perimeter_memory_check(&given->seen, &saved->seen, NULL) != STATUS_OK;
    const bool is_renewed =
        given->seen.succession == saved->seen.succession
            ? endorses_same_seed(given, saved) &&
                  given->endorsement.not_after_s > saved->endorsement.not_after_s
            : given->seen.succession > saved->seen.succession;
    OWN(in_force) struct in_force *documents = NULL;

    if (!in_force_successions_agree(of_backup, configured)) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "the backup and this member's bundle have rival chains of successions: tell "
                      "the key holders");
    }
    if (given->seen.epoch > saved->seen.epoch) {
        return refuse(
            ret_refusal, REFUSAL_OLD_EPOCH,
            "the backup has the seed of epoch %" PRIu64
            ", but this member's bundle is for epoch %" PRIu64
            ": use a later backup, or else a bundle with a new manifest that has `epoch = %" PRIu64
            "` (docs/operate/emergencies.md)",
            saved->seen.epoch, given->seen.epoch, saved->seen.epoch);
    }
    TRY(documents_combine(is_given_later ? configured : of_backup,
                          is_renewed ? configured : of_backup, now_s, &documents));
    TRY(perimeter_memory_check(&saved->seen, &documents->bundle->seen, ret_refusal));
    if (!endorses_same_seed(documents->bundle, saved)) {
        return refuse(ret_refusal, REFUSAL_ENDORSEMENT_MISSING,
                      "the key holders have changed since the backup: add their endorsement of its "
                      "seed to this member's bundle, and restart the member; `tccpctl ete endorse "
                      "BACKUP --from-backup --key KEY` makes one");
    }
    *ret_documents = TAKE(documents);
    return STATUS_OK;
}

static bool documents_next(const struct catch_up *goal, const struct perimeter *perimeter,
                           struct command *command)
{
    struct perimeter_change *change = &command->manifest_applied;

    for (size_t i = perimeter->succession_count; i < goal->documents.succession_count; i++) {
        change->successions[change->succession_count++] =
            bytes_view(&goal->documents.successions[i]);
    }
    if (goal->bundle->manifest->epoch > perimeter->epoch) {
        change->former_seeds = bytes_view(&perimeter->successor.former_seeds);
        change->closed_members = bytes_view(&perimeter->successor.closed_members);
        change->strict = bytes_view(&perimeter->successor.strict);
    }
    change->catches_up = true;
    change->endorsement = goal->documents.endorsement;
    if (change->succession_count > 0 ||
        goal->bundle->manifest->version > perimeter->manifest_version) {
        command->kind =
            change->succession_count > 0 ? COMMAND_SUCCESSION_APPLIED : COMMAND_MANIFEST_APPLIED;
        change->manifest = goal->documents.manifest;
        return true;
    }
    command->kind = COMMAND_ENDORSEMENT_APPLIED;
    return goal->bundle->endorsement.not_after_s > perimeter->endorsed_until_s;
}

/* As at a founding, the key holders have appraised this member, and no other member has. */
static bool member_next(const struct catch_up *goal, const struct registry *registry,
                        struct command *command)
{
    const struct member *known = registry_member_by_name(registry, goal->member);
    const struct manifest_member *entry =
        manifest_member_by_name(goal->bundle->manifest, goal->member);

    command->kind = COMMAND_MEMBER_JOINED;
    command->rests.policy = registry_perimeter(registry)->member_policy;
    (void)snprintf(command->member_joined.name.text, sizeof command->member_joined.name.text, "%s",
                   entry->name);
    command->member_joined.ek_name = entry->ek_name;
    command->member_joined.ak_name = entry->ak_name;
    command->member_joined.key = goal->order;
    return !known || !registry_member_is_listed(registry, known);
}

static struct command *command_reset(const struct registry *registry, struct command *command)
{
    memset(command, 0, sizeof *command);
    registry_rest(registry, &command->rests);
    return command;
}

bool catch_up_next(const struct catch_up *goal, const struct registry *registry,
                   struct command *ret_command)
{
    if (registry_level(registry) < LEVEL_RESTORE) {
        *ret_command = (struct command){.kind = COMMAND_LEVEL_RAISED,
                                        .level_raised = {registry_level(registry) + 1}};
        return true;
    }
    return documents_next(goal, registry_perimeter(registry),
                          command_reset(registry, ret_command)) ||
           member_next(goal, registry, command_reset(registry, ret_command));
}

enum status catch_up_rehearse(const struct catch_up *goal, struct registry *registry,
                              struct refusal *ret_refusal)
{
    struct command next;

    while (catch_up_next(goal, registry, &next)) {
        OWN(command) struct command *decoded = NULL;
        OWN(bytes) struct bytes bytes = {0};
        struct outcome outcome;

        TRY(command_encode(&next, &bytes));
        TRY(command_decode(bytes_view(&bytes), &decoded));
        if (registry_apply(registry, decoded, &outcome) != REFUSAL_NONE) {
            return refuse(ret_refusal, outcome.verdict, "in the backup's state, %s",
                          outcome.detail);
        }
    }
    return STATUS_OK;
}
