#include "tcd/admin/change/strict_check.h"

#include "lib/attest/host_profile.h"
#include "tcd/core/codec/level.h"

static enum status set_check(const struct registry *registry, const struct strict_change *change,
                             const char *policy, const struct digest *digest,
                             struct refusal *ret_refusal)
{
    const struct reference_blob *blob = registry_reference(registry, digest);
    OWN(reference_set) struct reference_set *set = NULL;

    if (!blob || !reference_is_complete(blob)) {
        return change->has_manifest ? STATUS_OK
                                    : refuse(ret_refusal, REFUSAL_REFERENCE_MISSING,
                                             "policy %s names %s", policy, hex_digest(digest).text);
    }
    TRY(reference_set_open((struct view){blob->bytes->data, blob->size}, &set, ret_refusal));
    if (!host_profile_holds(set) || !digest_equal(&set->host_profile, &change->after->root.id)) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "the reference set %s of policy %s admits ordinary hosts",
                      hex_short(digest_view(digest)).text, policy);
    }
    return STATUS_OK;
}

enum status strict_change_check(const struct registry *registry, const struct strict_change *change,
                                struct refusal *ret_refusal)
{
    const struct manifest *manifest = change->after->manifest;
    enum strict_mode mode;

    if (change->statement.size == 0) {
        return STATUS_OK;
    }
    if (registry_level(registry) < LEVEL_STRICT) {
        return refuse(ret_refusal, REFUSAL_LEVEL,
                      "strict mode needs command level %d, and the perimeter is at %u",
                      LEVEL_STRICT, registry_level(registry));
    }
    TRY(strict_statement_check(change->statement, change->after, &mode, ret_refusal));
    TRY(closed_members_check(change->closed_members, change->after, ret_refusal));
    for (size_t i = 0; i < manifest->policy_count; i++) {
        const struct manifest_policy *policy = &manifest->policies[i];

        if (!manifest_policy_has_nodes(manifest, policy)) {
            continue;
        }
        for (size_t k = 0; k < policy->reference_count; k++) {
            if (!policy->references[k].staged) {
                TRY(set_check(registry, change, policy->name, &policy->references[k].digest,
                              ret_refusal));
            }
        }
    }
    return STATUS_OK;
}
