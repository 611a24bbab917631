#include "cli/policy/policy_review.h"

#include "cli/policy/policy_file.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/policy/policy_lint.h"

#include <stdlib.h>

enum { SHOWN_COUNT_MAX = 64 };

/* The sets that the signer was shown. */
struct shown_sets {
    size_t count;
    struct reference_set *sets[SHOWN_COUNT_MAX];
};

static void shown_sets_free(struct shown_sets *shown)
{
    for (size_t i = 0; i < shown->count; i++) {
        reference_set_free(shown->sets[i]);
    }
}
DEFINE_OWN_VALUE(shown_sets, shown_sets_free)

static enum exit_code shown_load(const struct cli *cli, struct shown_sets *shown)
{
    for (size_t i = 0; option_value_at(cli, "with", i); i++) {
        if (shown->count == SHOWN_COUNT_MAX) {
            return report_usage(cli, "more than %d of --with", SHOWN_COUNT_MAX);
        }
        CLI_TRY(reference_file_open(cli, option_value_at(cli, "with", i),
                                    &shown->sets[shown->count], NULL));
        shown->count++;
    }
    return EXIT_DONE;
}

static const struct reference_set *shown_find(const struct shown_sets *shown,
                                              const struct digest *digest)
{
    for (size_t i = 0; i < shown->count; i++) {
        if (digest_equal(&shown->sets[i]->digest, digest)) {
            return shown->sets[i];
        }
    }
    return NULL;
}

struct review {
    struct value *warnings;
    const char *policy, *set;
};

static void add(void *context, enum lint_code code, const char *text)
{
    const struct review *review = context;

    value_add(review->warnings, value_format("policy %s, set %s (%s): %s", review->policy,
                                             review->set, lint_name(code), text));
}

static void reference_review(const struct shown_sets *shown, const struct manifest_policy *policy,
                             const struct manifest_reference *reference, struct value *warnings)
{
    const struct reference_set *set = shown_find(shown, &reference->digest);

    if (set) {
        struct review review = {warnings, policy->name, set->name};

        (void)reference_set_lint(set, add, &review);
        return;
    }
    value_add(
        warnings,
        value_format("policy %s names the reference set %s, which you were not shown: --with FILE "
                     "says what it leaves open",
                     policy->name, hex_digest(&reference->digest).text));
}

/* Of the sets that the policy enforces, the one that ends last; NULL: it enforces none. */
static const struct manifest_reference *last_enforced(const struct manifest_policy *policy)
{
    const struct manifest_reference *last = NULL;

    for (size_t i = 0; i < policy->reference_count; i++) {
        const struct manifest_reference *reference = &policy->references[i];

        /* 0 is no end, and one less than that the latest. */
        if (!reference->staged && (!last || reference->not_after_s - 1 > last->not_after_s - 1)) {
            last = reference;
        }
    }
    return last;
}

/* Without a set that is enforced the listed values are all there is. */
static void values_review(const struct manifest_policy *policy, struct value *warnings)
{
    if (!last_enforced(policy) && !(pcr_policy_mask(&policy->pcrs) >> PCR_SECURE_BOOT & 1)) {
        value_add(warnings, value_format("policy %s does not cover PCR 7: Secure Boot may be off",
                                         policy->name));
    }
}

static size_t node_count(const struct manifest *manifest, const struct manifest_policy *policy)
{
    size_t count = 0;

    for (size_t i = 0; i < manifest->node_count; i++) {
        count += manifest->nodes[i].policy == policy;
    }
    return count;
}

bool policy_end_review(const struct manifest *manifest, const struct manifest_policy *policy,
                       const struct manifest *before, const char *path, struct value *warnings)
{
    const struct manifest_policy *old =
        before ? manifest_policy_by_name(before, policy->name) : NULL;
    const struct manifest_reference *last = last_enforced(policy);
    bool has_ended = last && last->not_after_s && last->not_after_s < now_s();
    char end[TIME_TEXT_SIZE];

    if (last ? last->not_after_s == 0 : !old || !last_enforced(old)) {
        return true;
    }
    if (last) {
        time_print(last->not_after_s, end);
    }
    value_add(warnings,
              value_format(
                  "policy %s enforces no reference set %s%s: its nodes (%zu) are %s; `tccpctl "
                  "policy enable %s %s --manifest %s` fixes it",
                  policy->name, last ? "after " : "any more", last ? end : "",
                  node_count(manifest, policy),
                  last ? "refused from then on" : "judged by the listed values of PCRs alone",
                  policy->name, last && !has_ended ? hex_digest(&last->digest).text : "SET", path));
    return !has_ended;
}

void warnings_note(const struct cli *cli, const struct value *warnings)
{
    for (size_t i = 0; i < value_count(warnings); i++) {
        char *text = value_text(value_at(warnings, i));

        client_warn(&cli->client, "policy-review", "%s", text);
        free(text);
    }
}

enum exit_code policies_review(const struct cli *cli, const struct manifest *manifest,
                               const struct manifest *before, const ProtobufCBinaryData *kept,
                               size_t kept_count, struct value *warnings)
{
    OWN(shown_sets) struct shown_sets shown = {0};

    CLI_TRY(shown_load(cli, &shown));
    for (size_t i = 0; i < kept_count && shown.count < SHOWN_COUNT_MAX; i++) {
        if (reference_set_open(protobuf_view(kept[i]), &shown.sets[shown.count], NULL) ==
            STATUS_OK) {
            shown.count++;
        }
    }
    for (size_t i = 0; i < manifest->policy_count; i++) {
        const struct manifest_policy *policy = &manifest->policies[i];

        (void)policy_end_review(manifest, policy, before, "FILE", warnings);
        values_review(policy, warnings);
        for (size_t k = 0; k < policy->reference_count; k++) {
            reference_review(&shown, policy, &policy->references[k], warnings);
        }
    }
    return EXIT_DONE;
}
