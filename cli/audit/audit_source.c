#include "cli/audit/audit_source.h"

#include "lib/base/protobuf.h"

#include <stdlib.h>

enum { HISTORY_SIZE_MAX = 1 << 30 };

void audit_source_close(struct audit_source *source)
{
    signed_head_free(&source->signed_head);
    audit_file_close(&source->file);
    while (source->history_count > 0) {
        bytes_free(&source->history[--source->history_count]);
    }
    free(source->history);
}

enum exit_code audit_source_open_file(struct audit_source *source, const char *path)
{
    CLI_TRY(audit_file_open(&source->file, source->cli, path));
    CLI_TRY(audit_file_read(&source->file, &source->signed_head.bytes));
    return signed_head_verify(&source->signed_head, source->cli, path);
}

static enum exit_code history_fetch(struct audit_source *source, const struct audit_vm *vm)
{
    const struct audit_head *head = &source->signed_head.head;
    Tccp__AuditHistoryGet get = TCCP__AUDIT_HISTORY_GET__INIT;
    Tccp__AuditVm named = audit_vm_message(vm);
    size_t size = 0;

    get.vm = &named;
    get.size = head->size;
    get.from = head->subject.last != 0 ? head->subject.last : head->linked_from - 1;
    while (get.from != 0) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        Tccp__AuditReply *reply;
        struct bytes *grown;

        CLI_TRY(audit_ask(source->cli, source->session, ADMIN_REQUEST(audit_history_get, &get),
                          &response));
        reply = response->audit;
        grown = reallocarray(source->history, source->history_count + reply->n_slices + 1,
                             sizeof *grown);
        ASSERT(grown);
        source->history = grown;
        for (size_t i = 0; i < reply->n_slices; i++) {
            if (reply->slices[i].len == 0) {
                return audit_report_unexpected(source->cli);
            }
            size += reply->slices[i].len + sizeof *grown;
            grown[source->history_count++] = protobuf_take(&reply->slices[i]);
        }
        if (size > HISTORY_SIZE_MAX) {
            return report_status(source->cli, "read the VM's history", STATUS_TOO_LARGE);
        }
        if (!reply->next_is_missing && reply->next >= get.from) {
            return audit_report_unexpected(source->cli);
        }
        get.from = reply->next_is_missing ? 0 : reply->next;
    }
    return EXIT_DONE;
}

enum exit_code audit_source_open(struct audit_source *source, const struct audit_vm *vm,
                                 const struct signed_head *since)
{
    CLI_TRY(audit_head_ask(source->cli, source->session, vm, since, &source->signed_head));
    return vm ? history_fetch(source, vm) : EXIT_DONE;
}

enum exit_code audit_source_note_prune(const struct audit_source *source,
                                       struct audit_verifier *verifier)
{
    const struct view slice = bytes_view(&source->signed_head.last_prune);

    return slice.size == 0 || audit_verifier_add_prune(verifier, slice) == STATUS_OK
               ? EXIT_DONE
               : audit_report_unexpected(source->cli);
}

static enum exit_code log_fetch(struct audit_source *source, struct bytes *ret_slice)
{
    Tccp__AuditRead read = TCCP__AUDIT_READ__INIT;

    read.size = read.end = source->signed_head.head.size;
    while (ret_slice->size == 0 && source->next < read.end) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        read.first = source->next;
        CLI_TRY(
            audit_ask(source->cli, source->session, ADMIN_REQUEST(audit_read, &read), &response));
        if (response->audit->next <= read.first) {
            return audit_report_unexpected(source->cli);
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
    } else if (source->history_count > 0) {
        *ret_slice = source->history[--source->history_count];
    }
    status = ret_slice->size > 0 ? audit_verifier_add(verifier, bytes_view(ret_slice), &refusal)
                                 : audit_verifier_finish(verifier, &refusal);
    return status == STATUS_OK
               ? EXIT_DONE
               : report_about(source->cli, "verify",
                              source->file.stream ? source->file.path : "the audit log", status,
                              &refusal);
}
