/*
 * `perimeter draft`: the first manifest's text, of what machines printed about themselves. What it
 * puts together compiles; people read and change it before they sign.
 */
#include "cli/common/certificate_files.h"
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/attest/ek_certificate.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/manifest_text.h"
#include "lib/policy/policy.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { PART_SIZE_MAX = 256 * 1024, DAY_S = 24 * 60 * 60, VALIDITY_DAYS = 365 };

/* A file that stands in the draft line for line, from one offset to the other. */
struct part {
    const char *path;
    long begin, end;
};

struct draft {
    const struct cli *cli;
    FILE *text;
    struct part parts[ARGUMENT_COUNT_MAX + 2]; /* identities and policies */
    size_t part_count;
    /* Names of policies, as their texts have them; "": there is none. */
    char member_policy[MANIFEST_NAME_LENGTH_MAX + 1], node_policy[MANIFEST_NAME_LENGTH_MAX + 1];
    bool has_closed_nodes;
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

/* What was written since `begin` is that file. */
static void part_end(struct draft *draft, const char *path, long begin)
{
    ASSERT(draft->part_count < ARRAY_SIZE(draft->parts));
    draft->parts[draft->part_count++] = (struct part){path, begin, ftell(draft->text)};
}

static unsigned lines_before(struct view text, long offset)
{
    unsigned count = 0;

    for (long i = 0; i < offset; i++) {
        count += text.data[i] == '\n';
    }
    return count;
}

/* Nobody sees a draft that does not compile: the line is told as that of the file that it is from.
 */
static enum exit_code report_draft(const struct draft *draft, struct view text,
                                   struct text_error error)
{
    for (size_t i = 0; i < draft->part_count; i++) {
        unsigned before = lines_before(text, draft->parts[i].begin);

        if (error.line > before && error.line <= lines_before(text, draft->parts[i].end)) {
            error.line -= before;
            return report_text(draft->cli, draft->parts[i].path, &error);
        }
    }
    return report_text(draft->cli, "the draft", &error);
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

#define IDENTITY_HINT                                                                              \
    "`tcd --show-identity` prints a member's, `nodeagent --show-identity` a node's"

struct machine {
    char name[NAME_MAX + 1], host[NAME_MAX + 1];
    bool is_member, is_node;
};

/* The line, with the word that `--show-identity` leaves open in it filled in. */
static void line_fill(const struct draft *draft, const struct machine *machine, struct view line,
                      const struct statement *statement)
{
    struct view word = statement->opens ? statement->words[1].text : statement->value.text;
    const uint8_t *port = word.size ? memchr(word.data, ':', word.size) : NULL;
    const char *value;

    word.size = port ? (size_t)(port - word.data) : word.size;
    value = view_is(word, "NAME")     ? machine->name
            : view_is(word, "HOST")   ? machine->host
            : view_is(word, "POLICY") ? draft->node_policy
                                      : NULL;
    if (value) {
        size_t before = (size_t)(word.data - line.data);

        text_add(draft->text, (struct view){line.data, before});
        (void)fputs(value, draft->text);
        line = (struct view){word.data + word.size, line.size - before - word.size};
    }
    text_add(draft->text, line);
}

static enum status identity_fill(const struct draft *draft, struct view identity,
                                 struct machine *machine, struct text_error *ret_error)
{
    struct statement_reader reader = {.bytes = reader_of(identity), .error = ret_error};
    struct statement statement;
    bool is_open = false;

    while (reader.bytes.left) {
        const uint8_t *line = reader.bytes.at;

        TRY(statement_read(&reader, &statement));
        is_open = statement.opens || (is_open && !statement.closes);
        machine->is_member |= statement.opens && view_is(statement.words[0].text, "member");
        machine->is_node |= statement.opens && view_is(statement.words[0].text, "node");
        line_fill(draft, machine, (struct view){line, (size_t)(reader.bytes.at - line)},
                  &statement);
    }
    return is_open ? statement_fail(&reader, 1, "a '}' is missing") : STATUS_OK;
}

/* A file's name up to its first dot, as the name of what is in it. */
static enum exit_code name_of_file(const struct cli *cli, const char *path, const char *whose,
                                   char ret_name[NAME_MAX + 1])
{
    const char *file = base_name(path);
    struct typed_fault fault;

    (void)snprintf(ret_name, NAME_MAX + 1, "%.*s", (int)strcspn(file, "."), file);
    return typed_is_valid(TYPED_MANIFEST_NAME, ret_name, &fault)
               ? EXIT_DONE
               : report_usage(cli, "%s: the file name must be the %s name: %s", path, whose,
                              fault.text);
}

static enum exit_code identity_add(struct draft *draft, const char *path)
{
    OWN(bytes) struct bytes identity = {0};
    struct machine machine = {.is_node = false};
    struct text_error error = {0};
    const long begin = ftell(draft->text);
    char *suffix;

    CLI_TRY(file_load_text(&draft->cli->client, path, PART_SIZE_MAX, &identity));
    CLI_TRY(name_of_file(draft->cli, path, "machine's", machine.name));
    (void)snprintf(machine.host, sizeof machine.host, "%s", base_name(path));
    /* Editors add it unasked, and no domain ends so. */
    suffix = strrchr(machine.host, '.');
    if (suffix && strcasecmp(suffix, ".txt") == 0) {
        *suffix = '\0';
    }
    if (strpbrk(machine.host, " \t\n#{}=")) {
        return report_usage(draft->cli, "%s: the file name must be the machine's name", path);
    }
    if (identity_fill(draft, bytes_view(&identity), &machine, &error) != STATUS_OK) {
        return report(draft->cli, EXIT_FAILED, IDENTITY_HINT,
                      "%s is not a machine's identity: line %u: %s", path, error.line,
                      error.message);
    }
    if (!machine.is_node && !machine.is_member) {
        return report(draft->cli, EXIT_FAILED, IDENTITY_HINT, "%s is not a machine's identity",
                      path);
    }
    if (machine.is_node && !*draft->node_policy) {
        return report_usage(draft->cli, "--node-policy is missing: %s is a node", path);
    }
    part_end(draft, path, begin);
    return EXIT_DONE;
}

/* --- people and policies --- */

static enum exit_code operator_add(const struct draft *draft, const char *path)
{
    OWN(public_key) struct public_key *key = NULL;
    char name[NAME_MAX + 1], text[BASE64_SIZE(SPKI_SIZE_MAX)];

    CLI_TRY(public_key_load(&draft->cli->client, path, &key));
    CLI_TRY(name_of_file(draft->cli, path, "operator's", name));
    base64_encode(public_key_spki(key), text);
    (void)fprintf(draft->text, "operator %s {\n    role = operator\n    key = %s\n}\n", name, text);
    return EXIT_DONE;
}

static void policy_add(struct draft *draft, const char *path, struct view text)
{
    const long begin = ftell(draft->text);

    text_add(draft->text, text);
    part_end(draft, path, begin);
}

/* Its text, and its name: what stands behind the first "policy". */
static enum exit_code policy_load(const struct cli *cli, const char *path, struct bytes *ret_text,
                                  char ret_name[MANIFEST_NAME_LENGTH_MAX + 1])
{
    struct text_error error = {0};
    struct statement_reader reader = {.error = &error};
    struct statement statement = {0};

    CLI_TRY(file_load_text(&cli->client, path, POLICY_TEXT_SIZE_MAX, ret_text));
    reader.bytes = reader_of(bytes_view(ret_text));
    while (reader.bytes.left > 0 && statement.count == 0) {
        if (statement_read(&reader, &statement) != STATUS_OK) {
            return report_text(cli, path, &error);
        }
    }
    if (statement.count != 2 || !statement.opens || !view_is(statement.words[0].text, "policy") ||
        statement.words[1].text.size > MANIFEST_NAME_LENGTH_MAX) {
        return report(cli, EXIT_FAILED,
                      "`tccpctl policy learn --values` creates one from a good boot",
                      "%s is not a policy", path);
    }
    (void)snprintf(ret_name, MANIFEST_NAME_LENGTH_MAX + 1, "%.*s",
                   (int)statement.words[1].text.size, (const char *)statement.words[1].text.data);
    return EXIT_DONE;
}

/* A manifest holds only PCR values itself, and names any other policy by the digest of its set.
 * The digest stays zero for a text that goes into the manifest as it is. */
static enum exit_code node_set_digest(struct draft *draft, const char *path, struct view text,
                                      struct digest *digest)
{
    OWN(policy) struct policy *policy = NULL;
    OWN(bytes) struct bytes set = {0};
    struct text_error error;

    if (policy_text_parse(text, &policy, &error) != STATUS_OK) {
        return option_value_at(draft->cli, "node-policy", 1) ? report_text(draft->cli, path, &error)
                                                             : EXIT_DONE;
    }
    if (policy->events.covered || policy->wants_secure_boot || policy->judges_files ||
        option_value_at(draft->cli, "node-policy", 1)) {
        CLI_TRY(cli_check(draft->cli, "compile the nodes' policy", policy_compile(policy, &set)));
        draft->has_closed_nodes |= !digest_is_zero(&policy->host_profile);
        *digest = sha256(bytes_view(&set));
        note(draft->cli, "Nodes can register only after `tccpctl policy upload %s`.", path);
    }
    return EXIT_DONE;
}

/* A node may match any of them, so they become sets of one policy. */
static enum exit_code node_policies_add(struct draft *draft)
{
    OWN(digest_set) struct digest_set sets = {0};
    const char *path;

    for (size_t i = 0; (path = option_value_at(draft->cli, "node-policy", i)); i++) {
        char name[MANIFEST_NAME_LENGTH_MAX + 1];
        OWN(bytes) struct bytes text = {0};
        struct digest digest = {{0}};

        CLI_TRY(policy_load(draft->cli, path, &text, name));
        CLI_TRY(node_set_digest(draft, path, bytes_view(&text), &digest));
        if (digest_is_zero(&digest)) {
            policy_add(draft, path, bytes_view(&text));
            return EXIT_DONE;
        }
        CLI_TRY(cli_check(draft->cli, "list the nodes' policies", digest_set_add(&sets, &digest)));
    }
    (void)fprintf(draft->text, "policy %s {\n", draft->node_policy);
    for (size_t i = 0; i < sets.count; i++) {
        (void)fprintf(draft->text, "    reference %s = enforced\n",
                      hex_digest(&sets.digests[i]).text);
    }
    (void)fprintf(draft->text, "}\n");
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

    CLI_TRY(policy_load(cli, members, &member_policy, draft->member_policy));
    if (nodes) {
        CLI_TRY(policy_load(cli, nodes, &node_policy, draft->node_policy));
    }
    CLI_TRY(head_add(draft, perimeter_id));
    for (size_t i = 0; i < cli->argument_count; i++) {
        CLI_TRY(identity_add(draft, argument_at(cli, i)));
    }
    for (size_t i = 0; option_value_at(cli, "operator", i); i++) {
        CLI_TRY(operator_add(draft, option_value_at(cli, "operator", i)));
    }
    policy_add(draft, members, bytes_view(&member_policy));
    if (nodes && strcmp(draft->member_policy, draft->node_policy) != 0) {
        CLI_TRY(node_policies_add(draft));
    } else if (nodes && (option_value_at(cli, "node-policy", 1) ||
                         !view_equal(bytes_view(&member_policy), bytes_view(&node_policy)))) {
        return report(cli, EXIT_FAILED,
                      "rename one of them in its text, or with `tccpctl policy learn --name`",
                      "%s and %s differ, and both are called policy %s", members, nodes,
                      draft->node_policy);
    }
    return EXIT_DONE;
}

static enum exit_code answer(const struct draft *draft, struct view text)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},           {"MEMBERS", "members", 0},     {"NODES", "nodes", 0},
        {"OPERATORS", "operators", 0}, {"NOT AFTER", "not_after", 0}, {NULL, NULL, 0},
    };
    const struct cli *cli = draft->cli;
    const char *out = option_value(cli, "out");
    OWN(bytes) struct bytes bytes = {0};
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(value) struct value *object = value_object();
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct text_error error;
    enum status status = manifest_text_compile(text, &bytes, &error);

    if (status != STATUS_OK) {
        return report_draft(draft, text, error);
    }
    status = manifest_parse(bytes_view(&bytes), &manifest, &refusal);
    CLI_TRY(cli_check_either(cli, "write a draft", status, &refusal));
    if (!out) {
        return output_text(cli, "manifest", text);
    }
    CLI_TRY(file_create(&cli->client, out, 0644, text));
    if (draft->has_closed_nodes) {
        note(cli,
             "Review the draft and edit it as needed; then run\n`tccpctl ete sign %s --with %s "
             "--image NODE.efi --image MEMBER.efi --key KEY`%s.",
             out, option_value(cli, "node-policy"),
             option_value_at(cli, "node-policy", 1) ? ", with each node policy as --with" : "");
    } else {
        note(cli,
             "Review the draft and edit it as needed; then run `tccpctl ete sign %s --key KEY`.",
             out);
    }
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
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    draft.text = open_memstream(&text, &size);
    if (!draft.text) {
        return report_status(cli, "write a draft", STATUS_NO_MEMORY);
    }
    exit_code = draft_write(&draft, &perimeter_id);
    if (fclose(draft.text) != 0 && exit_code == EXIT_DONE) {
        exit_code = report_status(cli, "write a draft", STATUS_NO_MEMORY);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = answer(&draft, (struct view){(const uint8_t *)text, size});
    }
    free(text);
    return exit_code;
}
