#include "tcd/admin/change/change_effect.h"

#include "lib/base/format.h"
#include "tcd/core/tenant/sponsors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *effect_subject_name(enum effect_subject subject)
{
    static const char *const names[EFFECT_SUBJECT_COUNT] = {
        [EFFECT_MEMBER] = "member", [EFFECT_NODE] = "node", [EFFECT_DISK] = "disk",
        [EFFECT_VM] = "vm",         [EFFECT_USER] = "user",
    };

    ASSERT((unsigned)subject < EFFECT_SUBJECT_COUNT);
    return names[subject];
}

void change_effect_add(struct change_effect *effect, enum effect_subject subject, const char *name,
                       const struct digest *id, const char *change, const char *format, ...)
{
    struct effect_list *list = &effect->lists[subject];
    struct effect_item *item;

    if (list->count == EFFECT_ITEM_COUNT_MAX) {
        list->omitted++;
        return;
    }
    item = &list->items[list->count++];
    (void)snprintf(item->name.text, sizeof item->name.text, "%s", name);
    item->id = id ? *id : (struct digest){{0}};
    item->change = change;
    FORMAT_ARGUMENTS(item->detail, sizeof item->detail, format);
}

/* --- members --- */

static const struct member_entry *entry_named(const struct manifest_facts *manifest,
                                              const char *name)
{
    for (unsigned i = 0; i < manifest->member_count; i++) {
        if (strcmp(manifest->members[i].name.text, name) == 0) {
            return &manifest->members[i];
        }
    }
    return NULL;
}

static bool has_tpm(const struct member_entry *entry, const struct tpm_name *ek_name,
                    const struct tpm_name *ak_name)
{
    return entry && view_equal(tpm_name_view(&entry->ek_name), tpm_name_view(ek_name)) &&
           view_equal(tpm_name_view(&entry->ak_name), tpm_name_view(ak_name));
}

/* `member` is NULL if it has not joined. */
static void list_member(const struct member_entry *was, const struct member *member,
                        const struct proposed_change *change, struct change_effect *effect)
{
    struct forecast forecast = {FORECAST_ADMITTED, ""};
    const char *name = was->name.text;
    const struct member_entry *is = entry_named(change->manifest, name);

    if (!is) {
        change_effect_add(effect, EFFECT_MEMBER, name, NULL, "dropped",
                          "keep it running until `tccpctl cluster members` no longer lists it");
        return;
    }
    if (!has_tpm(is, &was->ek_name, &was->ak_name)) {
        change_effect_add(effect, EFFECT_MEMBER, name, NULL, "replaced",
                          "it votes again when the new machine has joined");
        return;
    }
    if (strcmp(is->raft_address, was->raft_address) != 0) {
        change_effect_add(effect, EFFECT_MEMBER, name, NULL, "renumbered",
                          "raft moves to %s; change `raft-listen` if its tcd.conf sets it",
                          is->raft_address);
    }
    if (strcmp(is->address, was->address) != 0) {
        change_effect_add(effect, EFFECT_MEMBER, name, NULL, "renumbered",
                          "the API moves to %s; give nodes and users that address before it "
                          "restarts, and change `listen` if its tcd.conf sets it",
                          is->address);
    }
    if (member) {
        forecast = change->member_forecast(change->argument, member);
    }
    if (forecast.verdict != FORECAST_ADMITTED) {
        change_effect_add(effect, EFFECT_MEMBER, name, NULL,
                          forecast.verdict == FORECAST_REFUSED ? "excluded" : "unverified", "%s",
                          forecast.reason);
    }
}

static void list_members(const struct registry *registry, const struct proposed_change *change,
                         struct change_effect *effect)
{
    const struct member_entry *entry;
    size_t cursor = 0;

    while ((entry = registry_member_entry_next(registry, &cursor))) {
        list_member(entry, registry_member_by_name(registry, entry->name.text), change, effect);
    }
    for (unsigned i = 0; i < change->manifest->member_count; i++) {
        const char *name = change->manifest->members[i].name.text;

        if (!registry_member_entry(registry, name)) {
            change_effect_add(effect, EFFECT_MEMBER, name, NULL, "added",
                              "it votes when it has joined");
        }
    }
}

static bool stays(const struct registry *registry, const struct manifest_facts *manifest,
                  const struct member *member)
{
    if (!manifest) {
        return !membership_is_leaving(registry, member->raft_id);
    }
    return registry_member_by_name(registry, member->name.text) == member &&
           has_tpm(entry_named(manifest, member->name.text), &member->ek_name, &member->ak_name);
}

static bool is_excluded(const struct proposed_change *change, const struct member *member)
{
    return change->manifest &&
           change->member_forecast(change->argument, member).verdict == FORECAST_REFUSED;
}

static void count_voters(const struct registry *registry, const struct roster *roster,
                         const struct proposed_change *change, struct change_effect *effect)
{
    char missing[REFUSAL_DETAIL_SIZE / 2] = "";
    bool loses_voter = false;

    for (size_t i = 0; i < roster->count; i++) {
        const struct replica_member *known = &roster->members[i];
        const struct member *member = registry_member(registry, known->raft_id);
        const bool replicates = roster_replicates(roster, known);
        const size_t used = strlen(missing);

        if (known->role != REPLICA_VOTER || !member) {
            continue;
        }
        effect->before.voters++;
        effect->before.replicating += replicates;
        if (!stays(registry, change->manifest, member)) {
            loses_voter |= !membership_is_leaving(registry, member->raft_id);
            continue;
        }
        effect->after.voters++;
        if (replicates && !is_excluded(change, member)) {
            effect->after.replicating++;
            continue;
        }
        loses_voter |= replicates;
        (void)snprintf(missing + used, sizeof missing - used, "; %s %s", member->name.text,
                       replicates ? "is excluded by the new policy" : "does not replicate");
    }
    if (loses_voter && 2 * effect->after.replicating <= effect->after.voters) {
        effect->consequences[effect->consequence_count++] =
            refusal_make(REFUSAL_QUORUM_LOSS, "only %u of the %u remaining members would count%s",
                         effect->after.replicating, effect->after.voters, missing);
    }
}

/* --- users --- */

/* The manifest's operator or auditor who has the user's name or key, or NULL. */
static const struct operator_entry *successor_of(const struct manifest_facts *manifest,
                                                 const struct user *user)
{
    for (unsigned i = 0; i < manifest->operator_count; i++) {
        const struct operator_entry *entry = &manifest->operators[i];

        if (strcmp(entry->name.text, user->name.text) == 0 ||
            digest_equal(&entry->key_id, &user->key_id)) {
            return entry;
        }
    }
    return NULL;
}

static bool names_key(const struct manifest_facts *manifest, const struct digest *key_id)
{
    for (unsigned i = 0; i < manifest->operator_count; i++) {
        if (digest_equal(&manifest->operators[i].key_id, key_id)) {
            return true;
        }
    }
    return false;
}

static void list_users(const struct registry *registry, const struct manifest_facts *manifest,
                       struct change_effect *effect)
{
    const struct user *user, *displaced = NULL;
    struct departures departures;
    size_t cursor = 0, displaced_count = 0;

    departures_begin(registry, &departures);
    for (unsigned i = 0; i < manifest->operator_count; i++) {
        if (manifest->operators[i].role == USER_OPERATOR) {
            departures_exempt(&departures, &manifest->operators[i].key_id);
        }
    }
    while ((user = registry_user_next(registry, &cursor))) {
        const struct operator_entry *successor = successor_of(manifest, user);

        if (user->role == USER_CUSTOMER && successor) {
            displaced = displaced_count++ == 0 ? user : displaced;
            change_effect_add(effect, EFFECT_USER, user->name.text, NULL, "displaced",
                              "the manifest's %s %s has this customer's name or key",
                              user_role_name(successor->role), successor->name.text);
        } else if ((user->from_manifest || successor) && !names_key(manifest, &user->key_id)) {
            change_effect_add(effect, EFFECT_USER, user->name.text, NULL, "removed",
                              "the manifest does not name this %s's key",
                              user_role_name(user->role));
        } else if (!successor && departures_include(&departures, user)) {
            change_effect_add(effect, EFFECT_USER, user->name.text, NULL, "removed",
                              "this %s may have been added by an operator who is removed",
                              user_role_name(user->role));
        }
    }
    if (displaced) {
        effect->consequences[effect->consequence_count++] =
            refusal_make(REFUSAL_DISPLACED_CUSTOMERS, "%zu customer%s %s", displaced_count,
                         displaced_count == 1 ? "," : "s, such as", displaced->name.text);
    }
}

/* --- the whole --- */

void change_effect_free(struct change_effect *effect)
{
    free(effect);
}

enum status change_effect_new(const struct registry *registry, const struct roster *roster,
                              const struct proposed_change *change,
                              struct change_effect **ret_effect)
{
    OWN(change_effect) struct change_effect *effect = calloc(1, sizeof *effect);

    if (!effect) {
        return STATUS_NO_MEMORY;
    }
    count_voters(registry, roster, change, effect);
    if (change->manifest) {
        list_members(registry, change, effect);
        list_users(registry, change->manifest, effect);
    }
    TRY(change_effect_on_nodes(registry, change, effect));
    if (effect->disks_stranded > 0) {
        const struct effect_item *first = &effect->lists[EFFECT_DISK].items[0];

        effect->consequences[effect->consequence_count++] = refusal_make(
            REFUSAL_STRANDED_DISKS, "%u disk%s %s: %s", effect->disks_stranded,
            effect->disks_stranded == 1 ? "," : "s, such as", first->name.text, first->detail);
    }
    *ret_effect = TAKE(effect);
    return STATUS_OK;
}

const struct refusal *change_effect_unaccepted(const struct change_effect *effect,
                                               char *const *accepted, size_t count)
{
    for (size_t i = 0; i < effect->consequence_count; i++) {
        bool is_accepted = false;

        for (size_t k = 0; k < count; k++) {
            is_accepted |= refusal_of_name(accepted[k]) == effect->consequences[i].code;
        }
        if (!is_accepted) {
            return &effect->consequences[i];
        }
    }
    return NULL;
}
