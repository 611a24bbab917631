#include "cli/audit/audit_show.h"

#include "lib/base/text.h"
#include "lib/client/audit/audit_history.h"

#include <stdlib.h>
#include <string.h>

static bool is_table(const struct cli *cli)
{
    return cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
}

static void set_text(struct value *object, const char *key, struct view text)
{
    char *string = strndup(text.size > 0 ? (const char *)text.data : "", text.size);

    ASSERT(string);
    value_set_string(object, key, string);
    free(string);
}

static void set_id(struct value *object, const char *key, struct view id)
{
    value_set(object, key, view_is_zero(id) ? value_null() : value_hex(id));
}

static bool is_named(struct view name, const char *text)
{
    return view_equal(name, view_string(text));
}

/* These fields only serve the proofs, or have a place of their own. */
static bool is_hidden(struct view name)
{
    return is_named(name, "blind") || is_named(name, "previous") ||
           is_named(name, "previous-purge") || is_named(name, "vm");
}

static bool is_long_id(struct view value)
{
    for (size_t i = 0; i < value.size; i++) {
        if (!strchr("0123456789abcdef", value.data[i])) {
            return false;
        }
    }
    return value.size >= SHA256_SIZE;
}

/* A name can occur several times, so the fields are a list. */
static struct value *fields_value(const struct audit_entry *entry)
{
    struct reader fields = reader_of(entry->fields);
    struct value *list = value_list();
    struct view name, value;

    while (audit_fields_next(&fields, &name, &value)) {
        if (!is_hidden(name)) {
            struct value *field = value_object();

            set_text(field, "name", name);
            set_text(field, "value", value);
            value_add(list, field);
        }
    }
    return list;
}

static void details_write(struct writer *writer, const struct audit_entry *entry, bool is_wide)
{
    struct reader fields = reader_of(entry->fields);
    struct view name, value;

    if (!is_named(entry->verdict, refusal_name(REFUSAL_NONE))) {
        writer_format(writer, "REFUSED (%.*s)", (int)entry->verdict.size, entry->verdict.data);
    }
    while (audit_fields_next(&fields, &name, &value)) {
        const char *quote = view_contains(value, " ") ? "\"" : "";

        if (is_hidden(name) || value.size == 0) {
            continue;
        }
        writer_format(writer, "%s%.*s=%s", writer->size > 0 ? " " : "", (int)name.size, name.data,
                      quote);
        writer_view(writer, !is_wide && is_long_id(value) ? (struct view){value.data, 8} : value);
        writer_view(writer, view_string(quote));
    }
}

const struct column *audit_entry_columns(void)
{
    static const struct column columns[] = {
        {"ENTRY", "index", 0},        {"TIME", "time", 0},
        {"KIND", "kind", 0},          {"VM", "vm_name", 0},
        {"VM ID", "vm", COLUMN_WIDE}, {"BY", "actor", 0},
        {"DETAILS", "details", 0},    {NULL, NULL, 0},
    };

    return columns;
}

static struct value *entry_begin(const struct audit_entry *entry)
{
    struct value *object = value_object();

    value_set_number(object, "index", entry->index);
    value_set_time(object, "time", audit_entry_number(entry, "date") ?: entry->time_s);
    set_text(object, "kind", entry->kind);
    value_set_number(object, "epoch", entry->scope.epoch);
    return object;
}

struct value *audit_entry_value(const struct cli *cli, const struct audit_entry *entry,
                                const char *vm_name)
{
    OWN(writer) struct writer details = writer_new(AUDIT_ENTRY_SIZE_MAX);
    struct value *object = entry_begin(entry);
    struct view actor = entry->actor;

    if (cli->format == FORMAT_TABLE && actor.size == SHA256_SIZE) {
        actor.size = 4;
    }
    set_id(object, "actor", actor);
    set_id(object, "vm", digest_view(&entry->vm));
    if (is_table(cli) && !*vm_name) {
        set_id(object, "vm_name", (struct view){entry->vm.bytes, 4});
    } else {
        value_set_string(object, "vm_name", *vm_name ? vm_name : NULL);
    }
    if (is_table(cli)) {
        details_write(&details, entry, cli->format == FORMAT_WIDE);
        set_text(object, "details", (struct view){details.data, details.size});
        return object;
    }
    if (is_named(entry->verdict, refusal_name(REFUSAL_NONE))) {
        value_set(object, "refusal", value_null());
    } else {
        set_text(object, "refusal", entry->verdict);
    }
    value_set_bool(object, "key_release", audit_entry_is_release(entry));
    value_set_number(object, "revision", entry->revision);
    value_set(object, "fields", fields_value(entry));
    return object;
}

struct value *audit_release_value(const struct audit_entry *entry)
{
    struct value *object = entry_begin(entry);

    set_id(object, "actor", entry->actor);
    value_set_number(object, "generation", audit_entry_number(entry, "generation"));
    set_text(object, "pseudonym", audit_release_node(entry));
    return object;
}

static enum exit_code releases_show(const struct cli *cli, const struct value *releases,
                                    const char *title)
{
    const struct column columns[] = {
        {"ENTRY", "index", 0},
        {"TIME", "time", 0},
        {title, "kind", 0},
        {"GENERATION", "generation", 0},
        {"TO NODE", "pseudonym", 0},
        {"BY", "actor", COLUMN_WIDE},
        {NULL, NULL, 0},
    };

    if (!is_table(cli) || value_count(releases) == 0) {
        return EXIT_DONE;
    }
    (void)putchar('\n');
    return output_list(cli, releases, columns);
}

enum exit_code audit_summary_show(const struct cli *cli, const struct audit_verifier *verifier,
                                  struct value *releases, struct value *backup_releases,
                                  struct value *gaps)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"ENTRIES", "entries", 0},
        {"KEY RELEASES", "key_releases", 0},
        {"COMPLETE", "complete", 0},
        {"BACKUP KEYS", "backup_key_releases", 0},
        {"PRUNED BEFORE", "pruned_before", COLUMN_WIDE},
        {"AS OF", "signed_at", 0},
        {"TREE SIZE", "tree_size", 0},
        {"TREE HEAD", "tree_root", 0},
        {"EPOCH", "epoch", 0},
        {"ERA", "era", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    const struct audit_head *head = &verifier->head;
    const bool is_vm = !digest_is_zero(&head->subject.vm);
    OWN(value) struct value *object = value_object();

    value_set_string(object, "name", is_vm ? head->subject.name : NULL);
    set_id(object, "vm", digest_view(&head->subject.vm));
    value_set_number(object, "entries", verifier->entry_count);
    value_set_number(object, "key_releases",
                     is_vm ? head->subject.releases : verifier->release_count);
    value_set_number(object, "backup_key_releases", verifier->backup_release_count);
    value_set_bool(object, "complete", verifier->gap_count == 0 && !verifier->begins_late);
    value_set_time(object, "signed_at", head->time_s);
    value_set_number(object, "tree_size", head->size);
    value_set_hex(object, "tree_root", digest_view(&head->root));
    value_set_number(object, "epoch", head->scope.epoch);
    value_set_number(object, "era", head->era);
    value_set_number(object, "pruned_before", verifier->pruned_before);
    value_set(object, "gaps", gaps);
    value_set(object, "releases", releases);
    value_set(object, "backup_releases", backup_releases);
    CLI_TRY(output_object(cli, object, is_vm ? columns : columns + 2));
    CLI_TRY(releases_show(cli, releases, "KEY RELEASE"));
    return releases_show(cli, backup_releases, "BACKUP KEYS");
}
