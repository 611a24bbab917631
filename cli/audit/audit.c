/* The `audit` commands (docs/guide/audit.md). */
#include "cli/audit/audit_import.h"
#include "cli/audit/audit_prune.h"
#include "cli/audit/audit_show.h"
#include "cli/audit/audit_source.h"
#include "cli/audit/audit_vms.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/base/meter.h"
#include "lib/client/base/size_text.h"
#include "lib/client/vm/name_scope.h"

#include <inttypes.h>
#include <string.h>

enum { LIST_COUNT_DEFAULT = 100 };

/* One pass over a VM's history or the whole log. */
struct reading {
    struct audit_source source;
    struct audit_verifier verifier;
    struct value *releases, *backup_releases, *gaps;
    char first_gap[64];
    struct audit_doubts doubts;

    struct audit_file *copy;  /* For `export`. */
    struct output_rows *rows; /* For `list`, */
    uint64_t from;            /* which shows nothing before this entry. */
};

static struct reading reading_new(const struct cli *cli, struct client_session *session)
{
    return (struct reading){
        .source = {.cli = cli, .session = session},
        .releases = value_list(),
        .backup_releases = value_list(),
        .gaps = value_list(),
    };
}

static void reading_free(struct reading *reading)
{
    audit_source_close(&reading->source);
    audit_verifier_free(&reading->verifier);
    value_cleanup(&reading->releases);
    value_cleanup(&reading->backup_releases);
    value_cleanup(&reading->gaps);
}
DEFINE_OWN_VALUE(reading, reading_free)

static bool is_about_vm(const struct reading *reading)
{
    return !digest_is_zero(&reading->source.signed_head.head.subject.vm);
}

static void on_entry(void *argument, const struct audit_entry *entry)
{
    struct reading *reading = argument;
    const struct cli *cli = reading->source.cli;
    const char *kind = option_value(cli, "kind");

    if (is_about_vm(reading) && audit_entry_is_release(entry)) {
        value_add(reading->releases, audit_release_value(entry));
    }
    if (is_about_vm(reading) && audit_entry_is_backup_release(entry)) {
        value_add(reading->backup_releases, audit_release_value(entry));
    }
    audit_doubts_note(&reading->doubts, entry);
    if (reading->rows && entry->index >= reading->from &&
        (!kind || view_equal(entry->kind, view_string(kind)))) {
        OWN(value)
        struct value *row = audit_entry_value(cli, entry, reading->verifier.head.subject.name);

        output_rows_add(reading->rows, row);
    }
}

static void on_gap(void *argument, uint64_t first, uint64_t last)
{
    struct reading *reading = argument;
    struct value *gap = value_object();

    value_set_number(gap, "first", first);
    value_set_number(gap, "last", last);
    value_add(reading->gaps, gap);
    if (reading->first_gap[0] || last < reading->verifier.pruned_before) {
        return;
    }
    if (is_about_vm(reading) || first == last) {
        (void)snprintf(reading->first_gap, sizeof reading->first_gap, "entry %" PRIu64 "%s", last,
                       first == last ? "" : " and what it links to");
    } else {
        (void)snprintf(reading->first_gap, sizeof reading->first_gap,
                       "entries %" PRIu64 " to %" PRIu64, first, last);
    }
}

static void warn(const struct reading *reading)
{
    const struct audit_verifier *verifier = &reading->verifier;
    const struct audit_subject *subject = &verifier->head.subject;
    const struct cli *cli = reading->source.cli;

    if (audit_lacks_pruned(verifier)) {
        client_warn(&cli->client, "audit-pruned",
                    "an operator pruned the entries before %" PRIu64 " at %s",
                    verifier->pruned_before, time_show(verifier->pruned_at_s).text);
    } else if (verifier->begins_late) {
        client_warn(&cli->client, "audit-start-absent",
                    "the oldest entries are absent; earlier releases did not store them");
    }
    if (audit_lacks_unpruned(verifier)) {
        client_warn(&cli->client, "audit-gap", "the log lacks %s%s", reading->first_gap,
                    verifier->gap_count > 1 ? ", and more; `audit verify -o json` lists all gaps"
                                            : "");
    }
    if (verifier->release_count < subject->releases) {
        client_warn(&cli->client, "key-releases-missing",
                    "only %" PRIu64 " of the %" PRIu64 " key releases of %s can be shown",
                    verifier->release_count, subject->releases, subject->name);
    }
    if (reading->doubts.suspects_rollback && !reading->rows) {
        client_warn(&cli->client, "rollback-suspected",
                    "the coordinator may have been rolled back; the last decisions before "
                    "each rollback-suspected entry may be neither listed nor counted");
    }
    if (reading->doubts.was_recovered && !reading->rows) {
        client_warn(&cli->client, "recovered",
                    "the coordinator was recovered; the last decisions before that may be "
                    "neither listed nor counted");
    }
}

static enum exit_code reading_run(struct reading *reading)
{
    struct audit_source *source = &reading->source;
    struct audit_verifier *verifier = &reading->verifier;
    struct meter meter;
    const struct image_progress *progress = meter_begin(&source->cli->client, &meter);

    *verifier = audit_verifier_new(&source->signed_head.head, source->next);
    verifier->on_entry = on_entry;
    verifier->on_gap = on_gap;
    verifier->argument = reading;
    CLI_TRY(audit_source_note_prune(source, verifier));
    for (;;) {
        OWN(bytes) struct bytes slice = {0};

        CLI_TRY(audit_source_read(source, verifier, &slice));
        if (slice.size == 0) {
            break;
        }
        if (reading->copy) {
            CLI_TRY(audit_file_write(reading->copy, bytes_view(&slice)));
        }
        if (!reading->rows && verifier->entry_count > (uint64_t)64 * AUDIT_SLICE_COUNT_MAX) {
            image_progress_tell(progress, verifier->next, verifier->head.size);
        }
    }
    meter_end(&meter);
    warn(reading);
    return EXIT_DONE;
}

static enum exit_code reading_show(struct reading *reading)
{
    return audit_summary_show(reading->source.cli, &reading->verifier, TAKE(reading->releases),
                              TAKE(reading->backup_releases), TAKE(reading->gaps));
}

/* --- what the command line selects --- */

static enum exit_code open_file(const struct cli *cli, struct reading *reading, const char *path)
{
    const struct audit_subject *subject = &reading->source.signed_head.head.subject;
    const char *word = argument_at(cli, 0);

    if (option_value(cli, "since") || option_value(cli, "owner")) {
        return report_usage(cli, "--since and --owner need the coordinator; leave out --file");
    }
    CLI_TRY(audit_source_open_file(&reading->source, path));
    if (word && !name_scope_matches(&(struct name_scope){.reach = REACH_ALL}, word, subject->name,
                                    digest_view(&subject->vm), (struct listed_owner){.name = ""})) {
        return report(cli, EXIT_NOT_FOUND, "leave out the VM to read what the file holds",
                      "%s is an export of %s, not of %s", path,
                      is_about_vm(reading) ? subject->name : "the whole log", word);
    }
    return EXIT_DONE;
}

static enum exit_code open_selected(const struct cli *cli, struct reading *reading,
                                    struct client_session **ret_session)
{
    OWN(audit_source) struct audit_source since = {.cli = cli};
    const char *word = argument_at(cli, 0);
    struct audit_vm vm;

    if (option_value(cli, "file")) {
        return open_file(cli, reading, option_value(cli, "file"));
    }
    if (option_value(cli, "since")) {
        CLI_TRY(audit_source_open_file(&since, option_value(cli, "since")));
    }
    CLI_TRY(cli_session_open(cli, false, ret_session));
    reading->source.session = *ret_session;
    if (word) {
        CLI_TRY(audit_vm_find(cli, *ret_session, word, &vm));
    }
    return audit_source_open(&reading->source, word ? &vm : NULL, &since.signed_head);
}

/* Whether the whole log was opened, although only some customers' VMs are meant. */
static bool lacks_vm(const struct reading *reading)
{
    return reading->source.session && !is_about_vm(reading) &&
           (!session_is_staff(reading->source.session) ||
            option_value(reading->source.cli, "owner"));
}

static enum exit_code require_vm(const struct reading *reading)
{
    return lacks_vm(reading)
               ? report(reading->source.cli, EXIT_USAGE, "`tccpctl vm list --all` shows the VMs",
                        "name a VM: the whole log is only for operators and auditors")
               : EXIT_DONE;
}

/* --- list --- */

static enum exit_code list_each_vm(const struct reading *whole)
{
    OWN(audit_vms) struct audit_vms vms = {0};

    CLI_TRY(audit_vms_list(whole->source.cli, whole->source.session, &vms));
    for (size_t i = 0; i < vms.count; i++) {
        OWN(reading) struct reading reading = reading_new(whole->source.cli, whole->source.session);

        reading.rows = whole->rows;
        reading.from = whole->from;
        CLI_TRY(audit_source_open(&reading.source, &vms.items[i], NULL));
        CLI_TRY(reading_run(&reading));
    }
    return EXIT_DONE;
}

static enum exit_code list_selected(const struct cli *cli, struct reading *reading)
{
    const uint64_t size = reading->source.signed_head.head.size;

    if (lacks_vm(reading)) {
        return list_each_vm(reading);
    }
    if (!is_about_vm(reading) && !option_value(cli, "from") && !option_value(cli, "kind") &&
        size > LIST_COUNT_DEFAULT) {
        reading->from = size - LIST_COUNT_DEFAULT;
        note(cli,
             "showing at most the last %d of %" PRIu64 " entries; --from 0 shows all that are kept",
             LIST_COUNT_DEFAULT, size);
    }
    if (!is_about_vm(reading) && reading->source.session) {
        reading->source.next = reading->from;
    }
    return reading_run(reading);
}

static enum exit_code audit_list(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(reading) struct reading reading = reading_new(cli, NULL);
    const char *from = option_value(cli, "from");
    struct output_rows rows;
    enum exit_code listed, printed;

    if (from && number_parse(from, &reading.from) != STATUS_OK) {
        return report_usage(cli, "--from takes the number of an entry, not %s", from);
    }
    CLI_TRY(open_selected(cli, &reading, &session));
    rows = output_rows_begin(cli, audit_entry_columns());
    reading.rows = &rows;
    listed = list_selected(cli, &reading);
    /* Only the coordinator knows all kinds, so a misspelled one cannot be refused here. */
    if (listed == EXIT_DONE && rows.count == 0 && option_value(cli, "kind")) {
        client_warn(&cli->client, "unknown-kind",
                    "no entry has the kind %s; check its spelling against the list without --kind",
                    option_value(cli, "kind"));
    }
    printed = output_rows_end(&rows);
    return listed != EXIT_DONE ? listed : printed;
}

/* --- verify and export --- */

/* An operator must not be able to make a check pass by pruning what it would have shown. */
static enum exit_code pruning_accept(const struct cli *cli, const struct audit_verifier *verifier)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_AUDIT_GAP, "an operator pruned those before entry %" PRIu64,
                     verifier->pruned_before);

    if (!audit_lacks_pruned(verifier) || option_is_set(cli, "allow-pruned")) {
        return EXIT_DONE;
    }
    return report_refusal_with(cli, "verify the audit log", &refusal,
                               "only earlier exports have them; --allow-pruned verifies the rest");
}

static enum exit_code audit_verify(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(reading) struct reading reading = reading_new(cli, NULL);
    struct refusal refusal;

    CLI_TRY(open_selected(cli, &reading, &session));
    CLI_TRY(require_vm(&reading));
    CLI_TRY(reading_run(&reading));
    CLI_TRY(reading_show(&reading));
    if (option_is_set(cli, "allow-gaps")) {
        return EXIT_DONE;
    }
    if (!audit_lacks_unpruned(&reading.verifier)) {
        return pruning_accept(cli, &reading.verifier);
    }
    refusal = refusal_make(REFUSAL_AUDIT_GAP, "%s", reading.first_gap);
    return report_refusal_with(cli, "verify the audit log", &refusal,
                               session ? refusal_hint(refusal.code)
                                       : "export it again, or accept the gaps with --allow-gaps");
}

static enum exit_code audit_export(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(reading) struct reading reading = reading_new(cli, NULL);
    OWN(audit_file) struct audit_file file = {0};
    const char *path = option_value(cli, "out");

    if (!path || strcmp(path, "-") == 0) {
        return report_usage(cli, "name the new file with --out");
    }
    CLI_TRY(open_selected(cli, &reading, &session));
    CLI_TRY(require_vm(&reading));
    CLI_TRY(audit_file_create(&file, cli, path));
    CLI_TRY(audit_file_write(&file, bytes_view(&reading.source.signed_head.bytes)));
    reading.copy = &file;
    CLI_TRY(reading_run(&reading));
    CLI_TRY(audit_file_finish(&file));
    note(cli, "wrote %s; `tccpctl audit verify --file` checks it offline", path);
    return reading_show(&reading);
}

static enum exit_code audit_note(struct cli *cli)
{
    Tccp__AuditNote message = TCCP__AUDIT_NOTE__INIT;

    message.text = protobuf_string(argument_at(cli, 0));
    return change_once(cli, "write the note", ADMIN_REQUEST(audit_note, &message));
}

/* --- the commands --- */

/* clang-format off */
#define FILE_OPTION {"file", 0, "FILE", "read this export instead of asking the coordinator"}
#define SINCE_OPTION {"since", 0, "FILE", "also require that the log extends this earlier export"}
#define OWNER_OPTION {"owner", 0, "OWNER", "select by first owner: a key id or a public key file"}
/* clang-format on */

OPTIONS(list_options) = {
    {"from", 0, "NUMBER", "start at this entry"},
    {"kind", 0, "KIND", "show only entries of this kind, such as vm-deleted"},
    FILE_OPTION,
    OWNER_OPTION,
    OPTIONS_END,
};
OPTIONS(verify_options) = {
    FILE_OPTION,
    SINCE_OPTION,
    {"allow-gaps", 0, NULL, "only warn about missing entries"},
    {"allow-pruned", 0, NULL, "only warn about entries that an operator has pruned"},
    OWNER_OPTION,
    OPTIONS_END,
};
OPTIONS(export_options) = {
    {"out", 0, "FILE", "write the export to this new file"},
    SINCE_OPTION,
    OWNER_OPTION,
    OPTIONS_END,
};
OPTIONS(prune_options) = {
    {"before", 0, "NUMBER", "keep this entry and all later ones"},
    OPTIONS_END,
};

const struct cli_command audit_commands[] = {
    {"audit", "list", "[VM]", 0, 1, "list entries of the audit log",
     "Every entry is verified before it is shown. Without a VM, customers get the entries of all "
     "their VMs, including deleted ones. Operators and auditors get the last 100 entries of the "
     "whole log, unless they give --from or --kind.\n"
     "Example:\n"
     "  tccpctl audit list web",
     list_options, audit_list},
    {"audit", "verify", "[VM]", 0, 1, "prove every release of a VM's key, or the whole log",
     "Checks the entries against a head that the coordinator has signed, and that head against the "
     "last one that this client saw. A fork, a rollback, a gap or a changed byte ends with exit "
     "status 3. With --file, it needs only the perimeter id.\n"
     "BACKUP KEYS counts how often a node got only the keys of the disks, for a scheduled backup. "
     "A VM's are listed below its other releases.\n"
     "Examples:\n"
     "  tccpctl audit verify web\n"
     "  tccpctl audit verify --file web.audit",
     verify_options, audit_verify},
    {"audit", "export", "[VM]", 0, 1, "save a VM's entries, or the whole log, with proofs",
     "Anybody who knows the perimeter id can verify the file offline. It holds no keys, and is not "
     "encrypted.\n"
     "Example:\n"
     "  tccpctl audit export web --out web.audit",
     export_options, audit_export},
    {"audit", "import", "FILE", 1, 1, "restore lost entries from an export",
     "For operators, after all members have lost entries, as in a recovery from a backup. The "
     "leader takes only entries that its own Merkle root proves, so an import cannot change "
     "history. If the file is damaged, its intact parts are restored, and the exit status is 3.\n"
     "Example:\n"
     "  tccpctl audit import all.audit",
     NULL, audit_import},
    {"audit", "prune", "FILE", 1, 1, "delete exported entries from the members' disks",
     "For operators. FILE is an export of the whole log, and becomes the only record of its "
     "entries. "
     "This cannot be undone. It is recorded in the log, and `audit verify` reports it to everybody "
     "whose entries are gone, so let customers export theirs first. The members free the space in "
     "the "
     "background.\n"
     "Example:\n"
     "  tccpctl audit prune all.audit",
     prune_options, audit_prune},
    {"audit", "note", "TEXT", 1, 1, "write a note into the audit log",
     "Example:\n"
     "  tccpctl audit note \"Replaced the power supply of n1\"",
     NULL, audit_note},
    {0},
};
