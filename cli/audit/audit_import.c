#include "cli/audit/audit_import.h"

#include "cli/audit/audit_source.h"
#include "cli/audit/lost_decisions.h"
#include "cli/common/output.h"

#include "lib/base/fields.h"
#include "lib/base/protobuf.h"
#include "lib/client/base/meter.h"

#include <inttypes.h>
#include <sys/param.h>

/* Notes the offset of each slice that verifies as a u64, and any damage in the file's `damage`. */
static enum exit_code find_slices(struct audit_source *source, struct audit_verifier *verifier,
                                  struct writer *offsets)
{
    for (;;) {
        const off_t offset = ftello(source->file.stream);
        OWN(bytes) struct bytes slice = {0};
        enum status status;

        if (offset < 0) {
            return report_usage(source->cli, "an import needs a regular file, not a pipe");
        }
        CLI_TRY(audit_file_read(&source->file, &slice));
        if (slice.size == 0) {
            return cli_check(source->cli, "read the export", offsets->status);
        }
        status = audit_verifier_add(verifier, bytes_view(&slice), source->file.damage);
        if (status != STATUS_REFUSED) {
            CLI_TRY(cli_check(source->cli, "read the export", status));
            writer_u64(offsets, (uint64_t)offset);
        }
    }
}

static enum exit_code send_slice(struct audit_file *file, struct client_session *session,
                                 uint64_t offset, uint64_t *stored_count, uint64_t *pruned_count)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AuditImport import = TCCP__AUDIT_IMPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct audit_slice slice;
    uint64_t kept_from;

    if (fseeko(file->stream, (off_t)offset, SEEK_SET) != 0) {
        return report_errno(file->cli, "read", file->path);
    }
    CLI_TRY(audit_file_read(file, &bytes));
    import.slice = protobuf_data(bytes_view(&bytes));
    CLI_TRY(audit_ask(session, ADMIN_REQUEST(audit_import, &import), &response));
    if (audit_slice_parse(bytes_view(&bytes), &slice) != STATUS_OK ||
        response->audit->next - slice.first > slice.count) {
        return audit_report_unexpected(&file->cli->client);
    }
    kept_from = MIN(MAX(slice.first, response->audit->pruned_before), response->audit->next);
    *pruned_count += kept_from - slice.first;
    *stored_count += response->audit->next - kept_from;
    return EXIT_DONE;
}

enum exit_code audit_import(struct cli *cli)
{
    static const struct column columns[] = {
        {"STORED", "stored", 0},
        {"SKIPPED", "skipped", 0},
        {NULL, NULL, 0},
    };
    OWN(client_session) struct client_session *session = NULL;
    OWN(audit_source) struct audit_source source = {.cli = cli};
    OWN(audit_verifier) struct audit_verifier verifier = {.next = 0};
    OWN(writer) struct writer offsets = writer_new(INT_MAX);
    OWN(value) struct value *result = value_object();
    struct meter meter;
    const struct image_progress *progress = meter_begin(&cli->client, &meter);
    struct refusal damage = {.code = REFUSAL_NONE};
    uint64_t stored_count = 0, pruned_count = 0;

    CLI_TRY(audit_source_open_file(&source, argument_at(cli, 0)));
    verifier = audit_verifier_new(&source.signed_head.head, 0);
    source.file.damage = &damage;
    CLI_TRY(find_slices(&source, &verifier, &offsets));
    CLI_TRY(cli_session_open(cli, false, &session));
    /* These are urgent, and the entries can take minutes. */
    CLI_TRY(lost_decisions_import(cli, session, source.file.path, result));
    /* The newest slice goes first, because each one brings the hashes that prove the one before. */
    for (size_t left = offsets.size; left > 0; left -= sizeof(uint64_t)) {
        struct reader reader =
            reader_from((struct view){offsets.data, offsets.size}, left - sizeof(uint64_t));

        CLI_TRY(
            send_slice(&source.file, session, reader_u64(&reader), &stored_count, &pruned_count));
        image_progress_tell(progress, offsets.size - left, offsets.size);
    }
    meter_end(&meter);
    if (damage.code != REFUSAL_NONE) {
        client_warn(&cli->client, "audit-gap",
                    "%" PRIu64 " entries were restored from the intact parts", stored_count);
        return report_refusal_with(cli, "import all of the export", &damage,
                                   "import another copy or an earlier export too");
    }
    if (pruned_count > 0) {
        note(cli, "%" PRIu64 " entries were pruned, so only their hashes were restored",
             pruned_count);
    }
    if (stored_count + pruned_count == 0 && value_count(value_get(result, "lost_decisions")) == 0) {
        return report(
            cli, EXIT_FAILED,
            "import a later export first; `tccpctl audit list --file` still reads this one",
            "cannot import %s: nothing connects its entries to the present log", source.file.path);
    }
    if (stored_count + pruned_count < verifier.entry_count) {
        note(cli, "keep the export: the present log does not prove the entries that were skipped");
    }
    if (stored_count > 0 && cli->format == FORMAT_TABLE) {
        note(cli, "STORED includes the entries that the log already had");
    }
    value_set_number(result, "stored", stored_count);
    value_set_number(result, "skipped", verifier.entry_count - stored_count);
    return output_object(cli, result, columns);
}
