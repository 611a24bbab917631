/*
 * `perimeter draft`: the first manifest's text, of what machines printed about themselves. What it
 * puts together compiles; people read and change it before they sign.
 */
#include "cli/certificate_files.h"
#include "cli/commands.h"
#include "cli/documents.h"
#include "cli/files.h"
#include "cli/output.h"
#include "cli/settings.h"

#include "lib/attest/ek_certificate.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/perimeter/manifest_text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PART_SIZE_MAX = 256 * 1024, DAY_S = 24 * 60 * 60, VALIDITY_DAYS = 365 };

struct draft {
    const struct cli *cli;
    FILE *text;
    /* Names of policies, as their texts have them; "": there is none. */
    char member_policy[MANIFEST_NAME_LENGTH_MAX + 1], node_policy[MANIFEST_NAME_LENGTH_MAX + 1];
};

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

static void text_add(FILE *text, struct view part)
{
    (void)fwrite(part.data, 1, part.size, text);
}

/* --- the head --- */

static enum exit_code head_add(const struct draft *draft, const struct digest *perimeter_id)
{
    const uint64_t today_s = now_s() / DAY_S * DAY_S;
    char id[PERIMETER_ID_TEXT_SIZE], not_before[TIME_TEXT_SIZE], not_after[TIME_TEXT_SIZE];
    OWN(certificate_list) struct certificate_list cas = {0};
    enum exit_code exit_code =
        certificate_files_load(draft->cli, "manufacturer-ca", MANIFEST_CA_COUNT_MAX, &cas);

    perimeter_id_print(perimeter_id, id);
    time_print(today_s, not_before);
    time_print(today_s + (uint64_t)VALIDITY_DAYS * DAY_S, not_after);
    (void)fprintf(draft->text,
                  "manifest {\n    perimeter = %s\n    version = 1\n    epoch = 1\n"
                  "    not_before = %s\n    not_after = %s\n    lease = 30s\n"
                  "    member_policy = %s\n%s",
                  id, not_before, not_after, draft->member_policy,
                  option_is_set(draft->cli, "development") ? "    development = yes\n" : "");
    for (size_t i = 0; i < cas.count; i++) {
        char text[BASE64_SIZE(EK_CERTIFICATE_SIZE_MAX)];

        base64_encode(cas.items[i], text);
        (void)fprintf(draft->text, "    manufacturer_ca = %s\n", text);
    }
    (void)fputs("}\n", draft->text);
    return exit_code;
}

/* --- machines --- */

struct placeholder {
    const char *name, *value;
};

/* The text with the words that `--show-identity` leaves open filled in. */
static void identity_fill(FILE *text, struct view identity, const struct placeholder *placeholders,
                          size_t count)
{
    size_t at = 0;

    while (at < identity.size) {
        const struct placeholder *found = NULL;

        for (size_t i = 0; i < count && at > 0 && identity.data[at - 1] == ' '; i++) {
            size_t length = strlen(placeholders[i].name);

            if (identity.size - at > length &&
                memcmp(identity.data + at, placeholders[i].name, length) == 0 &&
                !isalnum(identity.data[at + length])) {
                found = &placeholders[i];
            }
        }
        if (found) {
            (void)fputs(found->value, text);
            at += strlen(found->name);
        } else {
            (void)fputc(identity.data[at++], text);
        }
    }
}

static bool begins_with(struct view text, const char *word)
{
    return text.size > strlen(word) && memcmp(text.data, word, strlen(word)) == 0;
}

static enum exit_code identity_add(const struct draft *draft, const char *path)
{
    OWN(bytes) struct bytes identity = {0};
    const char *host = base_name(path);
    char name[MANIFEST_NAME_LENGTH_MAX + 1];
    const struct placeholder placeholders[] = {
        {"NAME", name}, {"HOST", host}, {"POLICY", draft->node_policy}};
    enum exit_code exit_code = file_load(draft->cli, path, PART_SIZE_MAX, &identity);
    bool is_node;

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    is_node = begins_with(bytes_view(&identity), "node ");
    if (!is_node && !begins_with(bytes_view(&identity), "member ")) {
        return report(
            draft->cli, EXIT_FAILED,
            "`tcd --show-identity` prints a member's, `nodeagent --show-identity` a node's",
            "%s is no machine's identity", path);
    }
    if (is_node && !*draft->node_policy) {
        return report_usage(draft->cli, "--node-policy is missing: %s is a node", path);
    }
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(host, "."), host);
    if (!manifest_name_is_valid(name) || strpbrk(host, " \t#{}=")) {
        return report_usage(draft->cli, "%s: the file is to have its machine's name", path);
    }
    identity_fill(draft->text, bytes_view(&identity), placeholders, ARRAY_SIZE(placeholders));
    return EXIT_DONE;
}

/* --- people and policies --- */

static enum exit_code operator_add(const struct draft *draft, const char *path)
{
    OWN(bytes) struct bytes key = {0};
    const char *file = base_name(path);
    enum exit_code exit_code = file_load(draft->cli, path, PART_SIZE_MAX, &key);

    if (exit_code == EXIT_DONE) {
        (void)fprintf(draft->text,
                      "operator %.*s {\n    role = operator\n    key = ", (int)strcspn(file, "."),
                      file);
        text_add(draft->text, bytes_view(&key));
        (void)fputs("}\n", draft->text);
    }
    return exit_code;
}

/* Its text, and its name: what stands behind the first "policy". */
static enum exit_code policy_load(const struct cli *cli, const char *path, struct bytes *ret_text,
                                  char ret_name[MANIFEST_NAME_LENGTH_MAX + 1])
{
    struct text_error error = {0};
    struct statement_reader reader = {.error = &error};
    struct statement statement = {0};
    enum exit_code exit_code = file_load(cli, path, PART_SIZE_MAX, ret_text);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    reader.bytes = reader_of(bytes_view(ret_text));
    while (reader.bytes.left > 0 && statement.count == 0) {
        if (statement_read(&reader, &statement) != STATUS_OK) {
            return report_text(cli, path, &error);
        }
    }
    if (statement.count != 2 || !statement.opens || !view_is(statement.words[0].text, "policy") ||
        statement.words[1].text.size > MANIFEST_NAME_LENGTH_MAX) {
        return report(cli, EXIT_FAILED, "`tccpctl policy learn --values` makes one of a good boot",
                      "%s is no policy", path);
    }
    (void)snprintf(ret_name, MANIFEST_NAME_LENGTH_MAX + 1, "%.*s",
                   (int)statement.words[1].text.size, (const char *)statement.words[1].text.data);
    return EXIT_DONE;
}

/* --- all of it --- */

static enum exit_code draft_write(struct draft *draft, const struct digest *perimeter_id)
{
    const struct cli *cli = draft->cli;
    const char *members = option_value(cli, "member-policy"),
               *nodes = option_value(cli, "node-policy");
    OWN(bytes) struct bytes member_policy = {0};
    OWN(bytes) struct bytes node_policy = {0};
    enum exit_code exit_code = policy_load(cli, members, &member_policy, draft->member_policy);

    if (exit_code == EXIT_DONE && nodes) {
        exit_code = policy_load(cli, nodes, &node_policy, draft->node_policy);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = head_add(draft, perimeter_id);
    }
    for (size_t i = 0; exit_code == EXIT_DONE && i < cli->argument_count; i++) {
        exit_code = identity_add(draft, argument_at(cli, i));
    }
    for (size_t i = 0; exit_code == EXIT_DONE && option_value_at(cli, "operator", i); i++) {
        exit_code = operator_add(draft, option_value_at(cli, "operator", i));
    }
    text_add(draft->text, bytes_view(&member_policy));
    if (strcmp(draft->member_policy, draft->node_policy) != 0) {
        text_add(draft->text, bytes_view(&node_policy));
    }
    return exit_code;
}

static enum exit_code answer(const struct cli *cli, struct view text)
{
    static const struct column columns[] = {
        {"FILE", "file", false},           {"MEMBERS", "members", false},
        {"NODES", "nodes", false},         {"OPERATORS", "operators", false},
        {"NOT AFTER", "not_after", false}, {NULL, NULL, false},
    };
    const char *out = option_value(cli, "out");
    OWN(bytes) struct bytes bytes = {0};
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(value) struct value *object = value_object();
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct text_error error;
    enum exit_code exit_code;
    enum status status = manifest_text_compile(text, &bytes, &error);

    if (status != STATUS_OK) {
        return report_text(cli, "the draft", &error);
    }
    status = manifest_parse(bytes_view(&bytes), &manifest, &refusal);
    if (status != STATUS_OK) {
        return report_either(cli, "write a draft", status, &refusal);
    }
    if (!out) {
        return output_text(cli, "manifest", text);
    }
    exit_code = file_create(cli, out, 0644, text);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    note(cli, "Read it, and change what is to be otherwise; then `tccpctl ete sign %s`.", out);
    manifest_describe(object, manifest);
    value_set_string(object, "file", out);
    return output_object(cli, object, columns);
}

enum exit_code perimeter_draft(struct cli *cli)
{
    static const char *const needed[] = {"member-policy", "manufacturer-ca", "operator"};
    struct draft draft = {.cli = cli};
    struct digest perimeter_id;
    char *text = NULL;
    size_t size = 0;
    enum exit_code exit_code;

    for (size_t i = 0; i < ARRAY_SIZE(needed); i++) {
        if (!option_value(cli, needed[i])) {
            return report_usage(cli, "--%s is missing", needed[i]);
        }
    }
    exit_code = setting_perimeter_id(cli, &perimeter_id);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    draft.text = open_memstream(&text, &size);
    if (!draft.text) {
        return report_status(cli, "write a draft", STATUS_NO_MEMORY);
    }
    exit_code = draft_write(&draft, &perimeter_id);
    if (fclose(draft.text) != 0 && exit_code == EXIT_DONE) {
        exit_code = report_status(cli, "write a draft", STATUS_NO_MEMORY);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = answer(cli, (struct view){(const uint8_t *)text, size});
    }
    free(text);
    return exit_code;
}
