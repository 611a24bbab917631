#include "lib/perimeter/manifest_edit.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum status manifest_text_open(struct view text, struct manifest **ret_manifest,
                               struct text_error *ret_error)
{
    OWN(bytes) struct bytes bytes = {0};

    TRY(manifest_text_compile(text, &bytes, ret_error));
    return manifest_parse(bytes_view(&bytes), ret_manifest, NULL);
}

/* --- finding sections and keys --- */

struct section_text {
    struct view bytes;   /* from its first line to its last, without the final line end */
    struct view closing; /* its last line */
    unsigned first_line;
};

/* Whether the statement has exactly these words. `second` is NULL if there is only one. */
static bool has_words(const struct statement *statement, const char *first, const char *second)
{
    if (statement->count != (second ? 2 : 1) || !view_is(statement->words[0].text, first)) {
        return false;
    }
    /* Names differ by case, and the digests of reference sets do not. */
    return !second || (statement->opens ? view_is(statement->words[1].text, second)
                                        : word_is(&statement->words[1], second));
}

static enum status line_read(struct statement_reader *reader, struct statement *ret_statement,
                             struct view *ret_line)
{
    const uint8_t *start = reader->bytes.at;

    TRY(statement_read(reader, ret_statement));
    *ret_line = (struct view){start, (size_t)(reader->bytes.at - start)};
    return STATUS_OK;
}

static enum status section_find(struct view text, const char *kind, const char *name,
                                struct section_text *ret_section, struct text_error *ret_error)
{
    struct statement_reader reader = {.bytes = reader_of(text), .error = ret_error};
    struct section_text section = {.first_line = 0};

    while (reader.bytes.left) {
        struct statement statement;

        TRY(line_read(&reader, &statement, &section.closing));
        if (statement.opens && has_words(&statement, kind, name)) {
            section.bytes.data = section.closing.data;
            section.first_line = reader.line;
        } else if (statement.closes && section.first_line != 0) {
            section.bytes.size = (size_t)(reader.bytes.at - section.bytes.data);
            section.bytes.size -= reader.bytes.at[-1] == '\n';
            *ret_section = section;
            return STATUS_OK;
        }
    }
    return statement_fail(&reader, 1, "a '}' is missing");
}

/* Reads the opening line of a text that has to be a single section with a name. */
static enum status only_section_read(struct view text, char ret_name[MANIFEST_NAME_LENGTH_MAX + 1],
                                     struct text_error *ret_error)
{
    struct statement_reader reader = {.bytes = reader_of(text), .error = ret_error};
    bool is_open = false;

    *ret_name = '\0';
    while (reader.bytes.left) {
        struct statement statement;

        TRY(statement_read(&reader, &statement));
        if (statement.opens && !*ret_name && statement.count == 2 &&
            statement.words[1].text.size <= MANIFEST_NAME_LENGTH_MAX) {
            (void)snprintf(ret_name, MANIFEST_NAME_LENGTH_MAX + 1, "%.*s",
                           (int)statement.words[1].text.size,
                           (const char *)statement.words[1].text.data);
            is_open = true;
        } else if (statement.opens || (!is_open && (statement.count > 0 || statement.closes))) {
            return statement_fail(&reader, 1, "expected a single section with a name");
        }
        is_open &= !statement.closes;
    }
    return *ret_name && !is_open ? STATUS_OK
                                 : statement_fail(&reader, 1, "expected a complete section");
}

/* --- a text while it is edited --- */

struct editing {
    struct view saved;
    struct manifest *before;
    struct bytes text; /* plain */
    struct text_error *error;
    const char *kind, *name; /* of the section that key_set() changes */
};

static void editing_free(struct editing *editing)
{
    manifest_cleanup(&editing->before);
    bytes_free(&editing->text);
}
DEFINE_OWN_VALUE(editing, editing_free)

static enum status editing_begin(struct editing *editing, struct view saved,
                                 struct text_error *ret_error)
{
    *editing = (struct editing){.saved = saved, .error = ret_error, .kind = "manifest"};
    TRY(manifest_text_open(saved, &editing->before, ret_error));
    return plain_text_decode(saved, &editing->text, ret_error);
}

static enum status editing_end(const struct editing *editing, struct bytes *ret_text)
{
    OWN(manifest) struct manifest *after = NULL;

    TRY(manifest_text_open(bytes_view(&editing->text), &after, editing->error));
    return plain_text_encode_like(bytes_view(&editing->text), editing->saved,
                                  MANIFEST_TEXT_SIZE_MAX, ret_text);
}

/* `old` is a part of the text, and may be empty. */
static enum status part_replace(struct editing *editing, struct view old, struct view new)
{
    OWN(writer) struct writer writer = writer_new(MANIFEST_TEXT_SIZE_MAX);
    const size_t offset = (size_t)(old.data - editing->text.data);

    writer_view(&writer, (struct view){editing->text.data, offset});
    writer_view(&writer, new);
    writer_view(&writer,
                (struct view){old.data + old.size, editing->text.size - offset - old.size});
    bytes_free(&editing->text);
    return writer_take(&writer, &editing->text);
}

/* Sets `KEY = VALUE` or `KEY WORD = VALUE`. A new line comes last in the section, and NULL as the
 * value removes the line. */
static enum status key_set(struct editing *editing, const char *key, const char *word,
                           const char *value)
{
    struct statement_reader reader = {.error = editing->error};
    struct section_text section = {.first_line = 0};
    char added[256] = "";

    TRY(section_find(bytes_view(&editing->text), editing->kind, editing->name, &section,
                     editing->error));
    for (reader.bytes = reader_of(section.bytes); reader.bytes.left;) {
        struct statement statement;
        struct view line;

        TRY(line_read(&reader, &statement, &line));
        if (statement.assigns && has_words(&statement, key, word)) {
            return value ? part_replace(editing, statement.value.text, view_string(value))
                         : part_replace(editing, line, view_string(""));
        }
    }
    if (value) {
        (void)snprintf(added, sizeof added, "    %s%s%s = %s\n", key, word ? " " : "",
                       word ? word : "", value);
    }
    return part_replace(editing, (struct view){section.closing.data, 0}, view_string(added));
}

static enum status number_set(struct editing *editing, const char *key, uint64_t number)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    return number == 0 ? STATUS_OK : key_set(editing, key, NULL, text);
}

static enum status tpm_name_set(struct editing *editing, const char *key,
                                const struct tpm_name *name)
{
    char text[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    hex_encode(tpm_name_view(name), text);
    return name->size == 0 ? STATUS_OK : key_set(editing, key, NULL, text);
}

enum status manifest_edit_head(struct view text, const struct manifest_head *head,
                               struct bytes *ret_text, struct text_error *ret_error)
{
    OWN(editing) struct editing editing = {0};

    TRY(editing_begin(&editing, text, ret_error));
    TRY(number_set(&editing, "version", head->version));
    TRY(number_set(&editing, "epoch", head->epoch));
    if (head->not_after_s != 0) {
        TRY(key_set(&editing, "not_after", NULL, time_show(head->not_after_s).text));
    }
    return editing_end(&editing, ret_text);
}

/* --- hosts --- */

static enum status tpm_name_read(const struct statement_reader *reader, const struct word *word,
                                 struct tpm_name *ret_name)
{
    char text[HEX_SIZE(TPM_NAME_SIZE_MAX)];
    uint8_t bytes[TPM_NAME_SIZE_MAX];
    const size_t size = word->text.size / 2;

    (void)snprintf(text, sizeof text, "%.*s", (int)word->text.size, (const char *)word->text.data);
    return word->text.size < sizeof text && hex_decode(text, bytes, size) == STATUS_OK &&
                   tpm_name_of_view((struct view){bytes, size}, ret_name) == STATUS_OK
               ? STATUS_OK
               : statement_fail(reader, word->column, "expected a TPM name in hexadecimal");
}

enum status manifest_identity_parse(struct view text, struct manifest_identity *ret_identity,
                                    struct text_error *ret_error)
{
    struct statement_reader reader = {.bytes = reader_of(text), .error = ret_error};
    struct manifest_identity identity = {.name = ""};
    bool is_member = false;

    TRY(only_section_read(text, identity.name, ret_error));
    while (reader.bytes.left) {
        struct statement statement;

        TRY(statement_read(&reader, &statement));
        is_member |= statement.opens && has_words(&statement, "member", identity.name);
        if (statement.assigns && has_words(&statement, "ek", NULL)) {
            TRY(tpm_name_read(&reader, &statement.value, &identity.ek_name));
        } else if (statement.assigns && has_words(&statement, "ak", NULL)) {
            TRY(tpm_name_read(&reader, &statement.value, &identity.ak_name));
        }
    }
    if (identity.ek_name.size == 0 || is_member != (identity.ak_name.size > 0)) {
        return statement_fail(&reader, 1, "expected a node's `ek`, or a member's `ek` and `ak`");
    }
    if (strcmp(identity.name, "NAME") == 0) {
        identity.name[0] = '\0';
    }
    *ret_identity = identity;
    return STATUS_OK;
}

/* Finds the key that `replaces` has to name. */
static enum status replaced_key_find(const struct manifest *manifest,
                                     const struct manifest_identity *host,
                                     struct tpm_name *ret_name, struct refusal *ret_refusal)
{
    const struct manifest_member *member = manifest_member_by_name(manifest, host->name);
    const struct manifest_node *node = manifest_node_by_name(manifest, host->name);
    const bool is_member = host->ak_name.size > 0;

    if (member && !is_member) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                      "%s is a member, not a node: give the output of `tcd --show-identity` to "
                      "`tccpctl perimeter edit MANIFEST --replace FILE`",
                      host->name);
    }
    if (is_member ? !member : !node) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the manifest has no %s %s",
                      is_member ? "member" : "node", host->name);
    }
    *ret_name = member ? member->ak_name : node->ek_name;
    if (tpm_name_equal(ret_name, member ? &host->ak_name : &host->ek_name)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "%s has this TPM already", host->name);
    }
    if (node && node->replaces.size > 0) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "node %s has a `replaces` already: take it out once that version is in force",
                      host->name);
    }
    return STATUS_OK;
}

enum status manifest_edit_replace(struct view text, const struct manifest_identity *host,
                                  struct bytes *ret_text, struct text_error *ret_error,
                                  struct refusal *ret_refusal)
{
    OWN(editing) struct editing editing = {0};
    struct tpm_name replaced = {.size = 0};

    TRY(editing_begin(&editing, text, ret_error));
    TRY(replaced_key_find(editing.before, host, &replaced, ret_refusal));
    TRY(number_set(&editing, "version", editing.before->version + 1));
    editing.kind = host->ak_name.size > 0 ? "member" : "node";
    editing.name = host->name;
    TRY(tpm_name_set(&editing, "ek", &host->ek_name));
    TRY(tpm_name_set(&editing, "ak", &host->ak_name));
    TRY(tpm_name_set(&editing, "replaces", &replaced));
    return editing_end(&editing, ret_text);
}

/* --- policies --- */

enum status manifest_edit_policy(struct view text, struct view policy, struct bytes *ret_text,
                                 struct text_error *ret_error, struct refusal *ret_refusal)
{
    OWN(editing) struct editing editing = {0};
    char name[MANIFEST_NAME_LENGTH_MAX + 1];
    struct section_text old = {.first_line = 0}, new = {.first_line = 0};
    const struct manifest_policy *entry;
    enum status status;

    TRY(editing_begin(&editing, text, ret_error));
    TRY(only_section_read(policy, name, ret_error));
    entry = manifest_policy_by_name(editing.before, name);
    if (!entry || section_find(policy, "policy", name, &new, ret_error) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                      "the manifest has no policy %s; that of its members is called %s", name,
                      editing.before->member_policy->name);
    }
    if (entry->reference_count > 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "policy %s names reference sets: use `tccpctl policy enable`", name);
    }
    TRY(section_find(bytes_view(&editing.text), "policy", name, &old, ret_error));
    TRY(part_replace(&editing, old.bytes, new.bytes));
    status = editing_end(&editing, ret_text);
    if (status == STATUS_MALFORMED && ret_error->line >= old.first_line) {
        ret_error->line = ret_error->line - old.first_line + new.first_line;
    }
    return status;
}

enum status manifest_edit_reference(struct view text, const char *policy, const struct digest *set,
                                    const char *value, uint64_t version, struct bytes *ret_text,
                                    struct text_error *ret_error, struct refusal *ret_refusal)
{
    OWN(editing) struct editing editing = {0};
    OWN(manifest) struct manifest *after = NULL;
    const struct hex_digest name = hex_digest(set);
    const struct manifest_policy *entry;

    TRY(editing_begin(&editing, text, ret_error));
    entry = manifest_policy_by_name(editing.before, policy);
    if (!entry) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the manifest has no policy %.63s", policy);
    }
    if (!value && !manifest_policy_reference(entry, set)) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "policy %s does not name %s", policy,
                      name.text);
    }
    TRY(number_set(&editing, "version", version));
    editing.kind = "policy";
    editing.name = policy;
    TRY(key_set(&editing, "reference", name.text, value));
    TRY(manifest_text_open(bytes_view(&editing.text), &after, ret_error));
    if (digest_equal(&entry->digest, &manifest_policy_by_name(after, policy)->digest)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "policy %s names %s in that way already",
                      policy, name.text);
    }
    return editing_end(&editing, ret_text);
}
