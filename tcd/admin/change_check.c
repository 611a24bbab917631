#include "tcd/admin/change_check.h"

#include "tcd/admin/rotation_check.h"
#include "tcd/core/tenant/sponsors.h"
#include "tcd/members/ek_ends.h"

#include <string.h>

/* --- epoch and seed --- */

static enum status check_epoch(const struct admin *admin, const struct manifest *manifest,
                               struct refusal *ret_refusal)
{
    uint64_t epoch = authority_scope(admin->keyring->authority)->epoch;

    /* An older one is refused by the state. */
    return manifest->epoch <= epoch
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OTHER_SEED,
                        "the manifest is of epoch %llu, and this coordinator has the seed of epoch "
                        "%llu: only `tccpctl cluster rotate` begins a new epoch",
                        (unsigned long long)manifest->epoch, (unsigned long long)epoch);
}

static enum status check_endorsement(const struct admin *admin, const struct bundle *after,
                                     struct refusal *ret_refusal)
{
    const struct endorsement *endorsement = &after->endorsement;

    if (!after->endorsed) {
        *ret_refusal = after->unendorsed;
        return STATUS_REFUSED;
    }
    return authority_require_keys(admin->keyring->authority,
                                  perimeter_key_view(&endorsement->tc_sign),
                                  VIEW_OF_ARRAY(endorsement->tc_kem)) == STATUS_OK
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OTHER_SEED,
                        "the endorsement is of keys that no member of this coordinator has: nobody "
                        "would trust it any more");
}

static enum status check_seed(const struct admin *admin, const struct bundle *after,
                              bool is_endorsement, struct refusal *ret_refusal)
{
    if (after->manifest->epoch > authority_scope(admin->keyring->authority)->epoch &&
        after->endorsed && !digest_is_zero(&admin->keyring->prepared_rotation)) {
        return rotation_check_members(admin, after, ret_refusal);
    }
    TRY(check_epoch(admin, after->manifest, ret_refusal));
    return is_endorsement ? check_endorsement(admin, after, ret_refusal) : STATUS_OK;
}

/* --- members --- */

/* NULL: the manifest drops, renames or replaces the member. */
static const struct manifest_member *entry_of(const struct manifest *manifest,
                                              const struct member *member)
{
    const struct manifest_member *entry = manifest_member_by_name(manifest, member->name.text);

    return entry && view_equal(tpm_name_view(&entry->ek_name), tpm_name_view(&member->ek_name)) &&
                   view_equal(tpm_name_view(&entry->ak_name), tpm_name_view(&member->ak_name))
               ? entry
               : NULL;
}

bool change_drops_members(const struct registry *registry, const struct manifest *manifest)
{
    const struct member *member;
    size_t cursor = 0;

    while ((member = registry_member_next(registry, &cursor))) {
        if (registry_member_is_listed(registry, member) && !entry_of(manifest, member)) {
            return true;
        }
    }
    return false;
}

/* Those that go are still needed to let the others in: at most half of them at a time. */
static enum status check_members(const struct registry *registry, const struct manifest *manifest,
                                 struct refusal *ret_refusal)
{
    const struct member *member;
    unsigned count = 0, dropped = 0;
    size_t cursor = 0;

    while ((member = registry_member_next(registry, &cursor))) {
        /* One that joined again has a former self, which goes anyway. */
        if (registry_member_by_name(registry, member->name.text) == member) {
            count++;
            dropped += !entry_of(manifest, member);
        }
    }
    return 2 * dropped <= count
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MEMBERS_DROPPED,
                        "it names %u of the %u members that run", count - dropped, count);
}

static enum status check_renumbering(const struct registry *registry,
                                     const struct manifest *manifest, struct refusal *ret_refusal)
{
    const struct member *member;
    size_t cursor = 0;

    while (registry_level(registry) < LEVEL_RENUMBERING &&
           (member = registry_member_next(registry, &cursor))) {
        const struct member_entry *was = registry_member_entry(registry, member->name.text);
        const struct manifest_member *is = entry_of(manifest, member);

        if (was && is && strcmp(was->raft_address, is->raft_address) != 0) {
            return refuse(ret_refusal, REFUSAL_LEVEL,
                          "a new `raft_address` for %s needs command level %d, and the coordinator "
                          "is at %u",
                          is->name, LEVEL_RENUMBERING, registry_level(registry));
        }
    }
    return STATUS_OK;
}

/* --- who may apply the next one --- */

static bool manifest_names_operator(const struct manifest *manifest)
{
    for (size_t i = 0; i < manifest->operator_count; i++) {
        if (manifest->operators[i].role == OPERATOR_ROLE_OPERATOR) {
            return true;
        }
    }
    return false;
}

/* By name or by key the manifest's take the place of others. */
static bool manifest_takes_place(const struct manifest *manifest, const struct user *user)
{
    if (manifest_operator_by_key(manifest, &user->key_id)) {
        return true;
    }
    for (size_t i = 0; i < manifest->operator_count; i++) {
        if (strcmp(manifest->operators[i].name, user->name.text) == 0) {
            return true;
        }
    }
    return false;
}

enum status change_check_operators(const struct registry *registry, const struct manifest *manifest,
                                   struct refusal *ret_refusal)
{
    const struct user *user;
    struct departures departures;
    size_t cursor = 0;

    if (manifest_names_operator(manifest)) {
        return STATUS_OK;
    }
    departures_begin(registry, &departures); /* The new manifest exempts none of them. */
    while ((user = registry_user_next(registry, &cursor))) {
        if (user->role == USER_OPERATOR && !user->from_manifest &&
            !departures_include(&departures, user) && !manifest_takes_place(manifest, user)) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NO_OPERATOR, "the manifest names none, and there is none");
}

enum status change_check_removal(const struct admin *admin, const char *name,
                                 struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(admin);
    const struct user *removed = registry_user(registry, name), *user;
    size_t cursor = 0;

    if (!removed || removed->role != USER_OPERATOR) {
        return STATUS_OK;
    }
    while ((user = registry_user_next(registry, &cursor))) {
        if (user->role == USER_OPERATOR && user != removed) {
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_NO_OPERATOR, "%s is the last one", removed->name.text);
}

/* --- what older members cannot read --- */

static enum status check_level(const struct registry *registry, const struct manifest *manifest,
                               struct refusal *ret_refusal)
{
    bool is_used = false;

    for (size_t i = 0; i < manifest->member_count; i++) {
        is_used |= manifest->members[i].accept_expired_ek;
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        is_used |= manifest->nodes[i].accept_expired_ek;
    }
    /* The one in force, with which the coordinator was founded, all members have read. */
    if (!is_used || registry_level(registry) >= EK_ENDS_LEVEL ||
        manifest->version == registry_perimeter(registry)->manifest_version) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_VERSION,
                  "`accept_expired_ek` needs command level %d, the coordinator is at %u: upgrade "
                  "all members first; `tccpctl cluster members` shows who holds it back",
                  EK_ENDS_LEVEL, registry_level(registry));
}

/* --- all of it --- */

enum status change_check(const struct admin *admin, const struct bundle *after, bool is_endorsement,
                         struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(admin);
    const struct manifest *manifest = after->manifest;

    TRY(check_seed(admin, after, is_endorsement, ret_refusal));
    TRY(check_level(registry, manifest, ret_refusal));
    TRY(check_members(registry, manifest, ret_refusal));
    TRY(check_renumbering(registry, manifest, ret_refusal));
    TRY(change_check_operators(registry, manifest, ret_refusal));
    /* Whatever runs without locked memory halts where the perimeter is not for development. */
    return manifest_memory_check(manifest, admin->memory_is_locked, ret_refusal);
}

enum status change_check_leader(const struct admin *admin, const struct bundle *after,
                                const struct host_evidence *evidence, struct refusal *ret_refusal)
{
    const struct pcr_policy *policy = &after->manifest->member_policy->pcrs;
    struct refusal refusal = {0};
    struct pcr_bank bank;
    enum status status;

    TRY(pcr_bank_of_view(bytes_view(&evidence->pcr_values), pcr_policy_mask(policy), &bank));
    status = pcr_policy_check(policy, &bank, &refusal);
    return status == STATUS_REFUSED
               ? refuse(ret_refusal, REFUSAL_MEMBER_UNFIT, "%s, which leads: %.180s", admin->member,
                        refusal.detail)
               : status;
}
