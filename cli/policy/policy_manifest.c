/* `policy stage`, `enable` and `rollback`: which reference sets a manifest's policy names, written
 * into the manifest's text for the people who sign it. Offline. */
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_file.h"
#include "cli/policy/policy_review.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/manifest_diff.h"
#include "lib/perimeter/manifest_edit.h"

#include <string.h>

static const struct column columns[] = {
    {"POLICY", "policy", 0},   {"SET", "set", 0},   {"NOW", "now", 0}, {"FILE", "file", 0},
    {"VERSION", "version", 0}, {"NEXT", "next", 0}, {NULL, NULL, 0},
};

/* A file with a set or the text of a policy; or the digest itself. */
static enum exit_code set_read(const struct cli *cli, const char *argument,
                               struct digest *ret_digest, bool *ret_is_closed)
{
    OWN(reference_set) struct reference_set *set = NULL;

    *ret_is_closed = false;
    if (!file_exists(argument) &&
        hex_decode(argument, ret_digest->bytes, SHA256_SIZE) == STATUS_OK) {
        return EXIT_DONE;
    }
    CLI_TRY(reference_file_open(cli, argument, &set, NULL));
    *ret_digest = set->digest;
    *ret_is_closed = !digest_is_zero(&set->host_profile);
    return EXIT_DONE;
}

/* The text of a manifest while it is worked on. */
struct draft {
    const char *path;
    struct bytes text; /* owned */
    uint64_t version;  /* that it becomes */
    bool is_edited;
    bool is_set_closed;
};

static void draft_cleanup(struct draft *draft)
{
    bytes_free(&draft->text);
}

static enum exit_code edited(const struct cli *cli, const struct draft *draft, enum status status,
                             const struct text_error *error, const struct refusal *refusal)
{
    if (status == STATUS_MALFORMED) {
        return report_text(cli, draft->path, error);
    }
    return status == STATUS_OK ? EXIT_DONE
                               : report_about(cli, "edit", draft->path, status, refusal);
}

static enum exit_code draft_name(const struct cli *cli, struct draft *draft, const char *policy,
                                 const struct digest *set, const char *value)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes after = {0};
    struct text_error error;
    enum status status = manifest_edit_reference(bytes_view(&draft->text), policy, set, value,
                                                 draft->version, &after, &error, &refusal);

    if (status == STATUS_OK) {
        bytes_free(&draft->text);
        draft->text = TAKE(after);
        draft->is_edited = true;
    }
    return edited(cli, draft, status, &error, &refusal);
}

/* The other sets that the policy enforces get an end. One that ends earlier, or has ended, does not
 * come back. */
static enum exit_code others_end(const struct cli *cli, struct draft *draft, const char *policy,
                                 const struct digest *set, uint64_t until_s)
{
    char until[TIME_TEXT_SIZE];
    OWN(manifest) struct manifest *manifest = NULL;
    struct text_error error;
    enum status status = manifest_text_open(bytes_view(&draft->text), &manifest, &error);
    const struct manifest_policy *entry =
        manifest ? manifest_policy_by_name(manifest, policy) : NULL;

    CLI_TRY(edited(cli, draft, status, &error, NULL));
    time_print(until_s, until);
    for (size_t i = 0; entry && i < entry->reference_count; i++) {
        const struct manifest_reference *other = &entry->references[i];

        if (!other->staged && !digest_equal(&other->digest, set) &&
            (other->not_after_s == 0 || other->not_after_s > until_s)) {
            CLI_TRY(draft_name(cli, draft, policy, &other->digest, until));
        }
    }
    return EXIT_DONE;
}

/* How the manifest's policy names the set; NULL: not at all. */
static const struct manifest_reference *reference_of(const struct manifest *manifest,
                                                     const char *policy, const struct digest *set)
{
    const struct manifest_policy *entry = manifest_policy_by_name(manifest, policy);

    return entry ? manifest_policy_reference(entry, set) : NULL;
}

/* Staged, it would decide nothing any more. */
static enum exit_code report_enforced(const struct cli *cli, const char *policy)
{
    return report(cli, EXIT_FAILED,
                  "`tccpctl policy rollback` removes it; `tccpctl policy enable` of another set "
                  "lets it expire with --others-until",
                  "cannot stage the set: policy %s enforces it", policy);
}

/* What changed, or what would: the file is written unless --dry-run. `value`: how the set is named
 * now; NULL: not any more. */
static enum exit_code draft_end(const struct cli *cli, const struct draft *draft,
                                const struct manifest *before, const char *policy,
                                const struct digest *set, const char *value)
{
    OWN(manifest) struct manifest *after = NULL;
    OWN(value) struct value *object = value_object(), *warnings = value_list();
    OWN(bytes) struct bytes changes = {0};
    struct text_error error;
    bool is_written = !option_is_set(cli, "dry-run"), lets_in;
    enum status status = manifest_text_open(bytes_view(&draft->text), &after, &error);

    CLI_TRY(edited(cli, draft, status, &error, NULL));
    if (manifest_diff(before, after, &changes) != STATUS_OK) {
        return report_status(cli, "compare the manifests", STATUS_NO_MEMORY);
    }
    note_lines(cli, bytes_view(&changes));
    lets_in = policy_end_review(after, manifest_policy_by_name(after, policy), before, draft->path,
                                warnings);
    warnings_note(cli, warnings);
    if (!lets_in) {
        return report(cli, EXIT_FAILED, "enable another set first",
                      "cannot edit %s: all sets that policy %s enforces would have ended",
                      draft->path, policy);
    }
    value_set_string(object, "policy", policy);
    value_set_hex(object, "set", digest_view(set));
    value_set_string(object, "now", value ? value : "gone");
    value_set_string(object, "file", is_written ? draft->path : NULL);
    value_set_number(object, "version", after->version);
    value_set(object, "warnings", TAKE(warnings));
    if (is_written) {
        const char *file = value && file_exists(argument_at(cli, 1)) ? argument_at(cli, 1) : NULL;

        value_set(object, "next", manifest_steps(draft->path, after->version, file));
        CLI_TRY(file_rewrite(&cli->client, draft->path, bytes_view(&draft->text)));
        if (file && draft->is_set_closed) {
            note(cli,
                 "%s is for closed nodes, so add `--image NODE.efi` to `ete sign` below. If the "
                 "members' policy changes too, also give each of their images as --image.",
                 file);
        }
    }
    return output_object(cli, object, columns);
}

/* One verb: the set is named in this way (NULL: not any more), the others until then (0: as
 * before).
 */
static enum exit_code run(const struct cli *cli, const char *value, uint64_t others_until_s)
{
    const char *policy = argument_at(cli, 0);
    OWN(manifest) struct manifest *before = NULL;
    const struct manifest_reference *named = NULL;
    OWN(draft) struct draft draft = {.path = option_value(cli, "manifest")};
    struct text_error error;
    struct digest set;

    if (!draft.path) {
        return report_usage(cli, "--manifest takes the manifest's text");
    }
    CLI_TRY(set_read(cli, argument_at(cli, 1), &set, &draft.is_set_closed));
    CLI_TRY(file_load(&cli->client, draft.path, MANIFEST_TEXT_SIZE_MAX, &draft.text));
    CLI_TRY(edited(cli, &draft, manifest_text_open(bytes_view(&draft.text), &before, &error),
                   &error, NULL));
    draft.version = before->version + 1;
    named = reference_of(before, policy, &set);
    if (value && strcmp(value, "staged") == 0 && named && !named->staged) {
        CLI_TRY(report_enforced(cli, policy));
    }
    if (others_until_s) {
        CLI_TRY(others_end(cli, &draft, policy, &set, others_until_s));
    }
    /* Enabled before, without an end, and now the others are to end: that is all. */
    if (!(draft.is_edited && named && !named->staged && named->not_after_s == 0)) {
        CLI_TRY(draft_name(cli, &draft, policy, &set, value));
    }
    return draft_end(cli, &draft, before, policy, &set, value);
}

enum exit_code policy_stage(struct cli *cli)
{
    return run(cli, "staged", 0);
}

enum exit_code policy_enable(struct cli *cli)
{
    const char *until = option_value(cli, "others-until");
    uint64_t until_s = 0;

    if (until && time_parse(view_string(until), &until_s) != STATUS_OK) {
        return report_usage(cli, "--others-until takes a time such as 2027-01-31T00:00:00Z");
    }
    if (until && until_s <= now_s()) {
        return report_usage(cli, "--others-until has passed: nodes that need the other sets would "
                                 "be refused at once (`policy rollback` removes those sets)");
    }
    return run(cli, "enforced", until_s);
}

enum exit_code policy_rollback(struct cli *cli)
{
    return run(cli, NULL, 0);
}
