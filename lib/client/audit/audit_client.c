#include "lib/client/audit/audit_client.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/remember.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { RETRY_PAUSE_US = 200 * 1000 };

void signed_head_free(struct signed_head *signed_head)
{
    bytes_free(&signed_head->bytes);
    bytes_free(&signed_head->last_prune);
}

enum exit_code signed_head_verify(struct signed_head *signed_head,
                                  const struct client_context *client,
                                  const struct digest *perimeter_id, const char *origin)
{
    struct refusal refusal;
    enum status status;

    status = audit_head_check(bytes_view(&signed_head->bytes), perimeter_id, &signed_head->head,
                              &refusal);
    return status == STATUS_OK ? EXIT_DONE
                               : client_fail_about(client, "verify", origin, status, &refusal);
}

Tccp__AuditVm audit_vm_message(const struct audit_vm *vm)
{
    Tccp__AuditVm message = TCCP__AUDIT_VM__INIT;

    message.id = protobuf_data(digest_view(&vm->id));
    message.purge = vm->purge;
    return message;
}

enum exit_code audit_ask(struct client_session *session, Tccp__AdminRequest *request,
                         Tccp__AdminResponse **ret_response)
{
    const struct client_context *client = session_context(session);
    const char *what = request->kind_case == TCCP__ADMIN_REQUEST__KIND_AUDIT_IMPORT
                           ? "import the audit log"
                           : "read the audit log";
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)client->timeout_s * 1000;

    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        enum exit_code exit_code;

        session_restart_timeout(session);
        exit_code = session_try(session, SESSION_READ, what, request, &response);
        if (session_refusal(session) == REFUSAL_NONE) {
            *ret_response = TAKE(response);
            return exit_code;
        }
        if (session_refusal(session) == REFUSAL_VERSION) {
            return client_refuse_with(client, what, session_refusal_said(session),
                                      "the leader's release does not store the audit log; try "
                                      "again when the operator has upgraded it");
        }
        if (session_refusal(session) != REFUSAL_NOT_READY || time_boot_ms() >= deadline_ms) {
            return client_refuse(client, what, session_refusal_said(session));
        }
        (void)usleep(RETRY_PAUSE_US);
    }
}

enum exit_code audit_report_unexpected(const struct client_context *client)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_AUDIT_ALTERED, "the coordinator's answer does not fit the request");

    return client_refuse(client, "read the audit log", &refusal);
}

/* --- the remembered head --- */

static enum exit_code memory_path(const struct client_context *client,
                                  const struct digest *perimeter_id, const char *suffix,
                                  char ret_path[PATH_MAX])
{
    if (!remember_path(client, perimeter_id, phrase_of(".audit%s", suffix).text, ret_path)) {
        return client_fail(client, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                           "there is no directory in which to record the audit log's head");
    }
    return EXIT_DONE;
}

static enum exit_code memory_load(const struct client_context *client,
                                  const struct digest *perimeter_id, const char *path,
                                  struct signed_head *ret_head)
{
    if (!file_exists(path)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(file_load(client, path, AUDIT_HEAD_SIZE_MAX, &ret_head->bytes));
    if (audit_head_check(bytes_view(&ret_head->bytes), perimeter_id, &ret_head->head, NULL) !=
        STATUS_OK) {
        return client_fail(
            client, EXIT_FAILED,
            "remove it; `tccpctl audit verify --since` then checks against an export",
            "%s is damaged", path);
    }
    return EXIT_DONE;
}

static enum exit_code memory_store(const struct client_context *client, const char *suffix,
                                   const struct signed_head *head)
{
    char path[PATH_MAX];

    CLIENT_TRY(memory_path(client, &head->head.scope.perimeter_id, suffix, path));
    folders_make(path);
    return file_store(client, path, 0600, bytes_view(&head->bytes));
}

/* --- following the log --- */

/* `known` is NULL or empty if there is nothing to compare with. */
static enum exit_code check_extends(const struct client_context *client,
                                    const struct signed_head *known, const struct signed_head *head,
                                    const Tccp__AuditReply *reply, size_t position,
                                    const char *hint)
{
    struct refusal refusal;
    char suffix[32];

    if (!known || known->bytes.size == 0 ||
        audit_head_check_extends(&head->head, &known->head, protobuf_view(reply->slices[position]),
                                 &refusal) == STATUS_OK) {
        return EXIT_DONE;
    }
    if (!audit_head_is_recovered(bytes_view(&head->bytes), &known->head,
                                 protobuf_view(reply->recovery_order))) {
        CLIENT_TRY(memory_store(client, ".refused", head));
        return client_refuse_with(client, "trust the audit log", &refusal,
                                  hint ? hint : refusal_hint(refusal.code));
    }
    client_warn(client, "recovered",
                "the ETE's key holders have ordered a recovery (era %" PRIu64
                "), so the log may lack entries that it had at %s",
                head->head.era, time_show(known->head.time_s).text);
    (void)snprintf(suffix, sizeof suffix, ".era-%" PRIu64, known->head.era);
    return memory_store(client, suffix, known);
}

enum exit_code audit_head_ask(struct client_session *session, const struct digest *perimeter_id,
                              const struct audit_vm *vm, const struct signed_head *since,
                              struct signed_head *ret_head)
{
    const struct client_context *client = session_context(session);
    const struct audit_vm asked = vm ? *vm : (struct audit_vm){.purge = 0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(signed_head) struct signed_head known = {0};
    Tccp__AuditHeadGet get = TCCP__AUDIT_HEAD_GET__INIT;
    Tccp__AuditVm named = audit_vm_message(&asked);
    char path[PATH_MAX], hint[PATH_MAX + 256];

    CLIENT_TRY(memory_path(client, perimeter_id, "", path));
    CLIENT_TRY(memory_load(client, perimeter_id, path, &known));
    get.vm = vm ? &named : NULL;
    get.known_sizes = (uint64_t[]){known.head.size, since ? since->head.size : 0};
    get.n_known_sizes = 2;
    CLIENT_TRY(audit_ask(session, ADMIN_REQUEST(audit_head_get, &get), &response));
    ASSERT(response);
    ret_head->bytes = protobuf_take(&response->audit->head);
    ret_head->last_prune = protobuf_take(&response->audit->last_prune);
    CLIENT_TRY(signed_head_verify(ret_head, client, perimeter_id, "the audit log"));
    if (!digest_equal(&ret_head->head.subject.vm, &asked.id) ||
        response->audit->n_slices != get.n_known_sizes) {
        return audit_report_unexpected(client);
    }
    (void)snprintf(hint, sizeof hint,
                   "tell the ETE's key holders; the signed heads in %s and its .refused file are "
                   "your evidence. To accept the log anyway, move both elsewhere",
                   path);
    CLIENT_TRY(check_extends(client, &known, ret_head, response->audit, 0, hint));
    CLIENT_TRY(check_extends(client, since, ret_head, response->audit, 1, NULL));
    return digest_equal(&known.head.root, &ret_head->head.root)
               ? EXIT_DONE
               : memory_store(client, "", ret_head);
}
