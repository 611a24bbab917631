/* `ete sign`: a manifest, looked at and signed by one key. Offline. */
#include "cli/common/output.h"
#include "cli/perimeter/closed_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/strict_review.h"
#include "cli/policy/policy_review.h"

#include "lib/base/text.h"
#include "lib/perimeter/manifest_diff.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct column columns[] = {
    {"FILE", "file", 0},           {"SIGNATURES", "signatures", 0},
    {"THRESHOLD", "threshold", 0}, {"COMPLETE", "complete", 0},
    {"PERIMETER", "perimeter", 0}, {"VERSION", "version", 0},
    {"EPOCH", "epoch", 0},         {"NOT BEFORE", "not_before", 0},
    {"NOT AFTER", "not_after", 0}, {"MEMBERS", "members", 0},
    {"NODES", "nodes", 0},         {"OPERATORS", "operators", 0},
    {"POLICIES", "policies", 0},   {"DEVELOPMENT", "development", 0},
    {"DIGEST", "digest", 0},       {NULL, NULL, 0},
};

/* FILE.txt and FILE.manifest become FILE.signed; what is signed already stays where it is. */
static void out_path_of(const struct cli *cli, const struct manifest_file *file, size_t size,
                        char *ret_path)
{
    const char *path = argument_at(cli, 0), *out = option_value(cli, "out");
    size_t length = strlen(path);

    if (out || (file->document && !file->is_bundle)) {
        (void)snprintf(ret_path, size, "%s", out ? out : path);
        return;
    }
    if (length > 4 && strcmp(path + length - 4, ".txt") == 0) {
        length -= 4;
    } else if (length > 9 && strcmp(path + length - 9, ".manifest") == 0) {
        length -= 9;
    }
    (void)snprintf(ret_path, size, "%.*s.signed", (int)length, path);
}

/* New hardware under an old name: people look at it, whatever else has changed. */
static void replacement_add(struct value *list, const char *kind, const char *name,
                            const struct tpm_name *replaces)
{
    char key[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    if (replaces->size > 0) {
        hex_encode(tpm_name_view(replaces), key);
        value_add(list,
                  value_format("%s %s is REPLACED by other hardware; it was %s", kind, name, key));
    }
}

/* Other formats have quotes around a value, and marks after it; here they belong to it. */
static void attributes_add(struct value *list, const struct manifest_node *node)
{
    for (size_t i = 0; i < node->attribute_count; i++) {
        const struct manifest_attribute *attribute = &node->attributes[i];
        const char *mark = strpbrk(attribute->value, "\"',;");

        if (mark) {
            value_add(list,
                      value_format("node %s, attribute %s = %s: the %c is a part of the value",
                                   node->name, attribute->key, attribute->value, *mark));
        }
    }
}

/* What a reviewer should know of a manifest before signing it. */
static void warnings_add(struct value *list, const struct manifest *manifest)
{
    if (manifest->development) {
        value_add(list, value_string("development = yes: the PCRs of this perimeter protect "
                                     "nothing, and every proof says so"));
    }
    for (size_t i = 0; i < manifest->policy_count; i++) {
        if (manifest->policies[i].pcrs.host_profile) {
            value_add(list,
                      value_string("host_profile = yes: nothing checks it; no VM is placed by "
                                   "it, and no proof says it"));
            break;
        }
    }
    if (now_s() > manifest->not_after_s) {
        value_add(list, value_string("the manifest has expired"));
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        replacement_add(list, "member", manifest->members[i].name, &manifest->members[i].replaces);
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        replacement_add(list, "node", manifest->nodes[i].name, &manifest->nodes[i].replaces);
        attributes_add(list, &manifest->nodes[i]);
    }
}

/* Fills in the one before, where --previous names it. */
static enum exit_code previous_load(const struct cli *cli, const struct manifest *manifest,
                                    struct manifest_file *previous)
{
    const char *path = option_value(cli, "previous");
    struct refusal undeclared = {.code = REFUSAL_NONE};
    enum status status;

    if (path) {
        CLI_TRY(manifest_file_load(cli, path, previous));
        if (previous->manifest->version >= manifest->version) {
            struct refusal refusal = {.code = REFUSAL_NONE};

            (void)!refuse(&refusal, REFUSAL_OLD_VERSION,
                          "version %" PRIu64 "; the previous one has %" PRIu64, manifest->version,
                          previous->manifest->version);
            return report_refusal(cli, "sign this manifest", &refusal);
        }
        status = manifest_replacements_check(previous->manifest, manifest, &undeclared);
        CLI_TRY(cli_check_either(cli, "sign this manifest", status, &undeclared));
    }
    return EXIT_DONE;
}

/* Without --previous, a key of a closed epoch compares with the last manifest that it reviewed. */
static const struct manifest *previous_choose(const struct closed_review *review,
                                              const struct manifest *given)
{
    const struct manifest *last = review->inventory.inventory.manifest;

    if (given || !last || last->version >= review->manifest->version) {
        return given;
    }
    return last;
}

static bool has_ca(const struct manifest *manifest, struct view ca)
{
    for (size_t i = 0; manifest && i < manifest->ca_count; i++) {
        if (view_equal(manifest->cas[i], ca)) {
            return true;
        }
    }
    return false;
}

/* Nobody can compare base64, so this shows what `openssl x509` and `user new` print. A CA's name
 * is left out, because anybody can make a certificate with that name. */
static void fingerprints_show(const struct cli *cli, const struct manifest *manifest,
                              const struct manifest *previous)
{
    for (size_t i = 0; i < manifest->ca_count; i++) {
        const struct digest digest = sha256(manifest->cas[i]);
        char text[3 * SHA256_SIZE + 1];

        if (has_ca(previous, manifest->cas[i])) {
            continue;
        }
        for (size_t k = 0; k < SHA256_SIZE; k++) {
            (void)snprintf(text + 3 * k, sizeof text - 3 * k, ":%02X", digest.bytes[k]);
        }
        note(cli, "A new manufacturer_ca has the SHA-256 fingerprint\n%s", text + 1);
    }
    for (size_t i = 0; i < manifest->operator_count; i++) {
        const struct digest id = sha256(manifest->operators[i].key);

        if (!previous || !manifest_operator_by_key(previous, &id)) {
            note(cli, "The new key of %s has the id\n%s", manifest->operators[i].name,
                 hex_digest(&id).text);
        }
    }
}

/* A forged --previous would hide a change, such as a new manufacturer's CA. An outdated one would
 * hide the return of something that was withdrawn since. */
static enum exit_code previous_review(const struct cli *cli, const struct signing *signing,
                                      const struct manifest *previous, uint64_t version)
{
    OWN(bytes) struct bytes ledger = {0};
    uint64_t last;

    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    last = ledger_highest(bytes_view(&ledger), LEDGER_MANIFEST);
    if (!ledger_has(bytes_view(&ledger), LEDGER_MANIFEST, previous->version, &previous->digest)) {
        client_alert(&cli->client, "previous-unsigned",
                     "this key has not signed the --previous manifest, which could hide "
                     "changes; omit that option to see the whole manifest");
    } else if (last > previous->version && last < version) {
        client_alert(&cli->client, "previous-outdated",
                     "--previous is version %" PRIu64 ", but this key has signed version %" PRIu64
                     " since, so it could hide changes; give that version instead, unless it "
                     "was abandoned",
                     previous->version, last);
    }
    return EXIT_DONE;
}

static enum exit_code answer(const struct cli *cli, const struct closed_review *review,
                             const struct strict_review *strict, const struct signing_job *job,
                             const struct manifest *manifest, size_t count, struct view changes,
                             struct value *warnings)
{
    OWN(value) struct value *object = value_object();
    char *text = strndup(changes.size ? (const char *)changes.data : "", changes.size);

    ASSERT(text);
    signing_describe(object, review->signing, job, count);
    closed_review_describe(review, object);
    strict_review_describe(strict, review, object);
    value_set_perimeter(object, "perimeter", &manifest->perimeter_id);
    manifest_describe(object, manifest);
    value_set_string(object, "changes", text);
    value_set(object, "warnings", warnings);
    free(text);
    return output_object(cli, object, columns);
}

/* `before` is the manifest with which the changes were found, or NULL. */
static void changes_show(const struct cli *cli, const struct manifest *manifest,
                         const struct manifest *before, struct view changes)
{
    if (changes.size) {
        note(cli, "%s:", before ? "Changes" : "The whole manifest");
        note_lines(cli, changes);
        note(cli, "%s", "");
    }
    fingerprints_show(cli, manifest, before);
    if (!before && option_value(cli, "image")) {
        note(cli,
             "The manifest's `host_profile` lines have no effect, and say `no` for closed hosts "
             "too. Whether hosts are closed follows from the images, which are checked below.");
    }
    /* `ete approve` has no --previous, and its summary says what this key sees for the first time.
     */
    if (!before && manifest->version > 1 && !ete_is_approving(cli)) {
        client_alert(&cli->client, "previous-missing",
                     "this does not show what was added or removed; to see that, give the "
                     "manifest in force as --previous");
    }
}

static void age_warn(const struct cli *cli, struct view ledger, const struct manifest *manifest)
{
    const uint64_t latest = ledger_highest(ledger, LEDGER_MANIFEST);

    if (ledger_highest(ledger, LEDGER_ENDORSEMENT) > manifest->epoch) {
        client_alert(&cli->client, "seed-replaced",
                     "you have endorsed a later epoch; if that has begun, sign this manifest only "
                     "to restore an earlier backup");
    }
    if (latest > manifest->version) {
        client_alert(&cli->client, "manifest-outdated",
                     "this is the old version %" PRIu64 ", and you have signed version %" PRIu64
                     " since; check that you were given the current file",
                     manifest->version, latest);
    }
}

enum exit_code ete_sign(struct cli *cli)
{
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};
    OWN(manifest_file) struct manifest_file previous = {.manifest = NULL};
    OWN(signing) struct signing signing = {.key = NULL};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(bytes) struct bytes changes = {0};
    OWN(value) struct value *warnings = value_list();
    struct signing_job job = {.kind = DOCUMENT_MANIFEST};
    char out_path[PATH_MAX];
    OWN(closed_review)
    struct closed_review review = {.cli = cli, .signing = &signing, .out_path = out_path};
    const struct manifest *before;
    struct strict_review strict;
    size_t count = 0;

    CLI_TRY(manifest_file_load(cli, argument_at(cli, 0), &file));
    CLI_TRY(signing_begin(cli, &signing));
    if (!digest_equal(&file.manifest->perimeter_id, &signing.files.root.id)) {
        struct refusal refusal = {.code = REFUSAL_NONE};

        (void)!refuse(&refusal, REFUSAL_WRONG_PERIMETER, "the root is %s", signing.files.path);
        return report_refusal(cli, "sign this manifest", &refusal);
    }
    out_path_of(cli, &file, sizeof out_path, out_path);
    job.scope = (struct scope){file.manifest->perimeter_id, file.manifest->epoch};
    job.document = bytes_view(&file.manifest->bytes);
    job.out_path = out_path;
    CLI_TRY(signing_look(cli, &signing, &job, &so_far));
    review.manifest = file.manifest;
    CLI_TRY(closed_review_begin(&review));
    CLI_TRY(previous_load(cli, file.manifest, &previous));
    before = previous_choose(&review, previous.manifest);
    CLI_TRY(
        cli_check(cli, "compare the manifests", manifest_diff(before, file.manifest, &changes)));
    warnings_add(warnings, file.manifest);
    CLI_TRY(policies_review(cli, file.manifest, before,
                            review.inventory.inventory.message->reference_sets,
                            review.inventory.inventory.message->n_reference_sets, warnings));
    changes_show(cli, file.manifest, before, bytes_view(&changes));
    for (size_t i = 0; i < value_count(warnings); i++) {
        char *text = value_text(value_at(warnings, i));

        client_alert(&cli->client, "manifest-review", "%s", text);
        free(text);
    }
    if (previous.manifest) {
        CLI_TRY(previous_review(cli, &signing, previous.manifest, file.manifest->version));
    }
    CLI_TRY(closed_review_run(&review));
    CLI_TRY(strict_review_run(&review, NULL, &strict));
    age_warn(cli, bytes_view(&review.ledger), file.manifest);
    CLI_TRY(confirm(cli, "Sign version %" PRIu64 " of epoch %" PRIu64, file.manifest->version,
                    file.manifest->epoch));
    CLI_TRY(ledger_note(cli, signing.key_path, LEDGER_MANIFEST, file.manifest->version,
                        &file.manifest->digest));
    CLI_TRY(strict_review_commit(&strict, &review));
    CLI_TRY(closed_review_commit(&review));
    CLI_TRY(signing_end(cli, &signing, &job, so_far, &count));
    return answer(cli, &review, &strict, &job, file.manifest, count, bytes_view(&changes),
                  TAKE(warnings));
}
