#include "cli/audit/audit_import.h"

#include "cli/audit/audit_source.h"
#include "cli/common/output.h"

#include "lib/base/fields.h"
#include "lib/base/protobuf.h"
#include "lib/client/base/meter.h"

/* Verifies the export, and notes the offset of each slice as a u64. */
static enum exit_code find_slices(struct audit_source *source, struct audit_verifier *verifier,
                                  struct writer *offsets)
{
    for (;;) {
        const off_t offset = ftello(source->file.stream);
        OWN(bytes) struct bytes slice = {0};

        if (offset < 0) {
            return report_usage(source->cli, "an import needs a regular file, not a pipe");
        }
        CLI_TRY(audit_source_read(source, verifier, &slice));
        if (slice.size == 0) {
            return cli_check(source->cli, "read the export", offsets->status);
        }
        writer_u64(offsets, (uint64_t)offset);
    }
}

static enum exit_code send_slice(struct audit_file *file, struct client_session *session,
                                 uint64_t offset, uint64_t *stored_count)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AuditImport import = TCCP__AUDIT_IMPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct audit_slice slice;

    if (fseeko(file->stream, (off_t)offset, SEEK_SET) != 0) {
        return report_errno(file->cli, "read", file->path);
    }
    CLI_TRY(audit_file_read(file, &bytes));
    import.slice = protobuf_data(bytes_view(&bytes));
    CLI_TRY(audit_ask(file->cli, session, ADMIN_REQUEST(audit_import, &import), &response));
    if (audit_slice_parse(bytes_view(&bytes), &slice) != STATUS_OK ||
        response->audit->next - slice.first > slice.count) {
        return audit_report_unexpected(file->cli);
    }
    *stored_count += response->audit->next - slice.first;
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
    uint64_t stored_count = 0;

    CLI_TRY(audit_source_open_file(&source, argument_at(cli, 0)));
    verifier = audit_verifier_new(&source.signed_head.head, 0);
    CLI_TRY(find_slices(&source, &verifier, &offsets));
    CLI_TRY(cli_session_open(cli, false, &session));
    /* The newest slice goes first, because each one brings the hashes that prove the one before. */
    for (size_t left = offsets.size; left > 0; left -= sizeof(uint64_t)) {
        struct reader reader =
            reader_from((struct view){offsets.data, offsets.size}, left - sizeof(uint64_t));

        CLI_TRY(send_slice(&source.file, session, reader_u64(&reader), &stored_count));
        image_progress_tell(progress, offsets.size - left, offsets.size);
    }
    meter_end(&meter);
    if (stored_count == 0) {
        return report(
            cli, EXIT_FAILED, "use an export of the whole log that reaches the last missing entry",
            "cannot import %s: nothing connects its entries to the present log", source.file.path);
    }
    if (stored_count < verifier.entry_count) {
        note(cli, "keep the export: the present log does not prove the entries that were skipped");
    }
    value_set_number(result, "stored", stored_count);
    value_set_number(result, "skipped", verifier.entry_count - stored_count);
    return output_object(cli, result, columns);
}
