#include "cli/audit/audit_source.h"

#include "cli/common/settings.h"

#include "lib/base/protobuf.h"

enum { HISTORY_SIZE_MAX = 1 << 30 };

void audit_source_close(struct audit_source *source)
{
    signed_head_free(&source->signed_head);
    audit_file_close(&source->file);
    audit_history_free(&source->history);
}

enum exit_code audit_source_open_file(struct audit_source *source, const char *path)
{
    struct digest perimeter_id;

    CLI_TRY(audit_file_open(&source->file, source->cli, path));
    CLI_TRY(audit_file_read(&source->file, &source->signed_head.bytes));
    CLI_TRY(setting_perimeter_id(source->cli, &perimeter_id));
    return signed_head_verify(&source->signed_head, &source->cli->client, &perimeter_id, path);
}

enum exit_code audit_source_open(struct audit_source *source, const struct audit_vm *vm,
                                 const struct signed_head *since)
{
    const struct audit_limits limits = {HISTORY_SIZE_MAX, UINT64_MAX};
    struct digest perimeter_id;

    CLI_TRY(setting_perimeter_id(source->cli, &perimeter_id));
    CLI_TRY(audit_head_ask(source->session, &perimeter_id, vm, since, &source->signed_head));
    return vm ? audit_history_fetch(source->session, &source->signed_head.head, vm, limits,
                                    &source->history)
              : EXIT_DONE;
}

enum exit_code audit_source_note_prune(const struct audit_source *source,
                                       struct audit_verifier *verifier)
{
    return audit_prune_note(&source->cli->client, &source->signed_head, verifier);
}

static enum exit_code log_fetch(struct audit_source *source, struct bytes *ret_slice)
{
    Tccp__AuditRead read = TCCP__AUDIT_READ__INIT;

    read.size = read.end = source->signed_head.head.size;
    while (ret_slice->size == 0 && source->next < read.end) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        read.first = source->next;
        CLI_TRY(audit_ask(source->session, ADMIN_REQUEST(audit_read, &read), &response));
        if (response->audit->next <= read.first) {
            return audit_report_unexpected(&source->cli->client);
        }
        source->next = response->audit->next;
        if (response->audit->n_slices > 0) {
            *ret_slice = protobuf_take(&response->audit->slices[0]);
        }
    }
    return EXIT_DONE;
}

enum exit_code audit_source_read(struct audit_source *source, struct audit_verifier *verifier,
                                 struct bytes *ret_slice)
{
    struct refusal refusal;
    enum status status;

    *ret_slice = (struct bytes){0};
    if (source->file.stream) {
        CLI_TRY(audit_file_read(&source->file, ret_slice));
    } else if (digest_is_zero(&verifier->head.subject.vm)) {
        CLI_TRY(log_fetch(source, ret_slice));
    } else if (source->history.count > 0) {
        *ret_slice = source->history.slices[--source->history.count];
    }
    status = ret_slice->size > 0 ? audit_verifier_add(verifier, bytes_view(ret_slice), &refusal)
                                 : audit_verifier_finish(verifier, &refusal);
    return status == STATUS_OK
               ? EXIT_DONE
               : report_about(source->cli, "verify",
                              source->file.stream ? source->file.path : "the audit log", status,
                              &refusal);
}
