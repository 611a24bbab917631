#include "cli/audit/lost_decisions.h"

#include "cli/audit/audit_file.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/protocol/audit/audit_fact.h"
#include "lib/protocol/audit/audit_verifier.h"

#include <stdlib.h>
#include <string.h>

enum { FIELD_OVERHEAD_SIZE = 8 }; /* Bytes that protobuf adds to a field, at most. */

struct decision {
    struct digest topic;
    enum fact_kind kind;
    struct bytes proof; /* A slice with only its entry. */
};

void lost_decisions_free(struct lost_decisions *decisions)
{
    struct decision *decision;
    size_t cursor = 0;

    while ((decision = table_next(&decisions->latest, &cursor))) {
        bytes_free(&decision->proof);
        free(decision);
    }
    table_free(&decisions->latest);
    signed_head_free(&decisions->signed_head);
}

/* --- reading --- */

static enum status decision_keep(struct table *latest, const struct audit_fact *fact,
                                 const struct audit_slice *slice, size_t index)
{
    const struct digest topic = audit_fact_topic(fact);
    struct decision *decision = table_find(latest, &topic);

    if (!decision && (fact->kind == FACT_NODE_ADMITTED || fact->kind == FACT_VM_RELEASED)) {
        return STATUS_OK;
    }
    if (!decision) {
        decision = calloc(1, sizeof *decision);
        if (!decision) {
            return STATUS_NO_MEMORY;
        }
        decision->topic = topic;
        table_insert(latest, decision);
    }
    decision->kind = fact->kind;
    bytes_free(&decision->proof);
    return audit_slice_pack_entry(slice, index, &decision->proof);
}

static enum status slice_scan(struct table *latest, struct view bytes, uint64_t since_s)
{
    struct audit_slice slice;
    struct audit_entry entry;
    struct audit_fact fact;

    TRY(audit_slice_parse(bytes, &slice));
    for (size_t i = 0; i < slice.count; i++) {
        TRY(audit_entry_parse(slice.entries[i], &entry));
        if (entry.time_s >= since_s && audit_fact_of(&entry, &fact)) {
            TRY(decision_keep(latest, &fact, &slice, i));
        }
    }
    return STATUS_OK;
}

static void sort_by_kind(struct table *latest)
{
    struct table sorted;

    TABLE_INIT(&sorted, struct decision, topic);
    for (enum fact_kind kind = 0; kind <= FACT_MANUAL; kind++) {
        struct decision *decision;
        size_t cursor = 0;

        while ((decision = table_next(latest, &cursor))) {
            if (decision->kind == kind) {
                table_insert(&sorted, decision);
            }
        }
    }
    table_free(latest);
    *latest = sorted;
}

enum exit_code lost_decisions_read(struct lost_decisions *decisions, const struct cli *cli,
                                   const char *path, const struct digest *perimeter_id,
                                   uint64_t since_s)
{
    OWN(audit_file) struct audit_file file = {.cli = cli};
    OWN(audit_verifier) struct audit_verifier verifier = {.next = 0};
    struct signed_head *head = &decisions->signed_head;
    struct refusal refusal;

    decisions->cli = cli;
    TABLE_INIT(&decisions->latest, struct decision, topic);
    CLI_TRY(audit_file_open(&file, cli, path));
    CLI_TRY(audit_file_read(&file, &head->bytes));
    if (audit_head_check(bytes_view(&head->bytes), perimeter_id, &head->head, &refusal) !=
        STATUS_OK) {
        return report_about(cli, "verify", path, STATUS_REFUSED, &refusal);
    }
    verifier = audit_verifier_new(&head->head, 0);
    file.damage = &decisions->damage;
    for (;;) {
        OWN(bytes) struct bytes slice = {0};
        enum status status;

        CLI_TRY(audit_file_read(&file, &slice));
        if (slice.size == 0) {
            sort_by_kind(&decisions->latest);
            return EXIT_DONE;
        }
        status = audit_verifier_add(&verifier, bytes_view(&slice), file.damage);
        if (status == STATUS_OK) {
            status = slice_scan(&decisions->latest, bytes_view(&slice), since_s);
        }
        if (status != STATUS_REFUSED) {
            CLI_TRY(cli_check(cli, "read the export", status));
        }
    }
}

/* --- sending --- */

struct batch {
    size_t cursor;
    Tccp__AuditExcerpt message;
    ProtobufCBinaryData slices[EXCERPT_COUNT_MAX];
};

/* Returns false if no decision is left. */
static bool batch_next(const struct lost_decisions *decisions, struct batch *batch)
{
    Tccp__AuditExcerpt *message = &batch->message;
    size_t size = decisions->signed_head.bytes.size + FIELD_OVERHEAD_SIZE, cursor = batch->cursor;
    const struct decision *decision;

    tccp__audit_excerpt__init(message);
    message->head = protobuf_data(bytes_view(&decisions->signed_head.bytes));
    message->slices = batch->slices;
    while ((decision = table_next(&decisions->latest, &cursor))) {
        size += decision->proof.size + FIELD_OVERHEAD_SIZE;
        if (message->n_slices == EXCERPT_COUNT_MAX || size > EXCERPT_SIZE_MAX) {
            break;
        }
        batch->slices[message->n_slices++] = protobuf_data(bytes_view(&decision->proof));
        batch->cursor = cursor;
    }
    return message->n_slices > 0;
}

enum exit_code lost_decisions_deposit(const struct lost_decisions *decisions,
                                      struct client_session *member)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct batch batch = {.cursor = 0};

    if (decisions->damage.code != REFUSAL_NONE) {
        return report_refusal_with(decisions->cli, "verify the audit export", &decisions->damage,
                                   "give another copy or an earlier export; after the recovery, "
                                   "`tccpctl audit import` uses the intact parts of this one");
    }
    (void)batch_next(decisions, &batch);
    return session_ask(member, SESSION_READ, "send the audit export",
                       ADMIN_REQUEST(recovery_excerpt, &batch.message), &response);
}

static struct view subject_of(const struct audit_entry *entry)
{
    static const char *const fields[] = {"user", "node",     "network", "disk",
                                         "vm",   "customer", "version"};

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        if (audit_entry_text(entry, fields[i]).size > 0) {
            return audit_entry_text(entry, fields[i]);
        }
    }
    return view_string("");
}

static struct value *value_of_view(struct view text)
{
    return value_format("%.*s", (int)text.size, (const char *)text.data);
}

static void result_add(const struct cli *cli, struct view proof, const char *result,
                       struct value *list)
{
    struct value *object = value_object();
    struct audit_slice slice;
    struct audit_entry entry;
    struct view restored;

    ASSERT(audit_slice_parse(proof, &slice) == STATUS_OK);
    ASSERT(audit_entry_parse(slice.entries[0], &entry) == STATUS_OK);
    restored = audit_entry_text(&entry, "decision");
    value_set_number(object, "index", entry.index);
    value_set_time(object, "time", entry.time_s);
    value_set(object, "kind", value_of_view(restored.size > 0 ? restored : entry.kind));
    value_set(object, "subject", value_of_view(subject_of(&entry)));
    value_set_string(object, "result", result);
    if (value_count(list) == 0) {
        note(cli, "The recovery had lost these decisions. Those marked `repeat` have to be made "
                  "again, and a later decision has replaced those marked `outdated`:");
    }
    note(cli, "  %-8s  %s  %s %s", result, time_show(entry.time_s).text,
         value_string_at(object, "kind"), value_string_at(object, "subject"));
    value_add(list, object);
}

enum exit_code lost_decisions_restore(const struct lost_decisions *decisions,
                                      struct client_session *session, struct value *object)
{
    const struct cli *cli = decisions->cli;
    struct value *list = value_list();
    struct batch batch = {.cursor = 0};

    value_set(object, "lost_decisions", list);
    while (batch_next(decisions, &batch)) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        session_restart_timeout(session);
        CLI_TRY(session_ask(session, SESSION_READ, "restore the lost decisions",
                            ADMIN_REQUEST(audit_recall, &batch.message), &response));
        if (response->recall->n_results != batch.message.n_slices) {
            return audit_report_unexpected(&cli->client);
        }
        for (size_t i = 0; i < batch.message.n_slices; i++) {
            if (*response->recall->results[i]) {
                result_add(cli, protobuf_view(batch.slices[i]), response->recall->results[i], list);
            }
        }
    }
    note(cli, "The export was made at %s, and restores nothing that was decided later.",
         time_show(decisions->signed_head.head.time_s).text);
    return EXIT_DONE;
}

enum exit_code lost_decisions_import(const struct cli *cli, struct client_session *session,
                                     const char *path, struct value *object)
{
    OWN(lost_decisions) struct lost_decisions decisions = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct digest perimeter_id;

    session_restart_timeout(session);
    CLI_TRY(session_ask_status(session, &response));
    if (response->status->lost_since_s == 0) {
        value_set(object, "lost_decisions", value_list());
        return EXIT_DONE;
    }
    if (digest_of_view(protobuf_view(response->status->perimeter_id), &perimeter_id) != STATUS_OK) {
        return audit_report_unexpected(&cli->client);
    }
    CLI_TRY(
        lost_decisions_read(&decisions, cli, path, &perimeter_id, response->status->lost_since_s));
    return lost_decisions_restore(&decisions, session, object);
}
