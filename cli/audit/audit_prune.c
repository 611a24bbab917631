#include "cli/audit/audit_prune.h"

#include "cli/audit/audit_cursor.h"
#include "cli/common/output.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/meter.h"
#include "lib/client/base/size_text.h"

#include <inttypes.h>
#include <sys/param.h>

/* Checks the entries in [first, end), and warns of those that neither side has. */
static enum exit_code export_check(const struct cli *cli, struct audit_cursor *export,
                                   struct audit_cursor *live, uint64_t first, uint64_t end)
{
    struct meter meter;
    const struct image_progress *progress = meter_begin(&cli->client, &meter);
    uint64_t lost_count = 0;

    for (uint64_t next = first; next < end;) {
        uint64_t found;

        CLI_TRY(audit_cursor_seek(export, next));
        found = MIN(export->index, end);
        if (found > next) {
            CLI_TRY(audit_cursor_seek(live, next));
            if (live->index < found) {
                return report(cli, EXIT_FAILED,
                              "make a new export with `tccpctl audit export --out FILE`",
                              "cannot prune: %s lacks entry %" PRIu64 ", which the coordinator has",
                              export->source.file.path, live->index);
            }
            lost_count += found - next;
        }
        next = found < end ? export->verifier.next : end;
        image_progress_tell(progress, found - first, end - first);
    }
    CLI_TRY(audit_cursor_seek(export, UINT64_MAX));
    meter_end(&meter);
    if (lost_count > 0) {
        client_warn(&cli->client, "audit-gap",
                    "neither the export nor the coordinator has %" PRIu64 " of these entries",
                    lost_count);
    }
    return EXIT_DONE;
}

static enum exit_code prune_send(const struct cli *cli, struct client_session *session,
                                 const struct audit_source *export, uint64_t before)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AuditPrune prune = TCCP__AUDIT_PRUNE__INIT;

    CLI_TRY(confirm(cli, "Delete the audit entries before %" PRIu64 " from all members, for good",
                    before));
    prune.before = before;
    prune.export_size = export->signed_head.head.size;
    prune.export_root = protobuf_data(digest_view(&export->signed_head.head.root));
    session_restart_timeout(session);
    CLI_TRY(session_ask(session, SESSION_CHANGE, "prune the audit log",
                        ADMIN_REQUEST(audit_prune, &prune), &response));
    note(cli, "keep %s: it may now be the only record of these entries", export->file.path);
    return EXIT_DONE;
}

enum exit_code audit_prune(struct cli *cli)
{
    static const struct column columns[] = {
        {"PRUNED", "pruned", 0},
        {"PRUNED BEFORE", "pruned_before", 0},
        {NULL, NULL, 0},
    };
    OWN(client_session) struct client_session *session = NULL;
    OWN(audit_cursor) struct audit_cursor export = {.index = 0}, live = {.index = 0};
    OWN(value) struct value *result = value_object();
    const char *limit = option_value(cli, "before");
    uint64_t size, before, former;

    CLI_TRY(audit_cursor_open_file(&export, cli, argument_at(cli, 0)));
    before = size = export.verifier.head.size;
    if (limit && (number_parse(limit, &before) != STATUS_OK || before > size)) {
        return report_usage(cli, "--before takes a number up to %" PRIu64 ", where the export ends",
                            size);
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(audit_cursor_open(&live, cli, session));
    CLI_TRY(audit_source_note_prune(&live.source, &live.verifier));
    former = live.verifier.pruned_before;
    before = MAX(before, former);
    if (before > former) {
        CLI_TRY(export_check(cli, &export, &live, former, before));
        CLI_TRY(prune_send(cli, session, &export.source, before));
    }
    value_set_number(result, "pruned", before - former);
    value_set_number(result, "pruned_before", before);
    return output_object(cli, result, columns);
}
