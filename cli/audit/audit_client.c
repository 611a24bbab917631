#include "cli/audit/audit_client.h"

#include "cli/common/settings.h"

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

enum exit_code signed_head_verify(struct signed_head *signed_head, const struct cli *cli,
                                  const char *origin)
{
    struct digest perimeter_id;
    struct refusal refusal;
    enum status status;

    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    status = audit_head_check(bytes_view(&signed_head->bytes), &perimeter_id, &signed_head->head,
                              &refusal);
    return status == STATUS_OK ? EXIT_DONE : report_about(cli, "verify", origin, status, &refusal);
}

Tccp__AuditVm audit_vm_message(const struct audit_vm *vm)
{
    Tccp__AuditVm message = TCCP__AUDIT_VM__INIT;

    message.id = protobuf_data(digest_view(&vm->id));
    message.purge = vm->purge;
    return message;
}

enum exit_code audit_ask(const struct cli *cli, struct client_session *session,
                         Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    const char *what = request->kind_case == TCCP__ADMIN_REQUEST__KIND_AUDIT_IMPORT
                           ? "import the audit log"
                           : "read the audit log";
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;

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
            return report_refusal_with(cli, what, session_refusal_said(session),
                                       "the leader's release does not store the audit log; try "
                                       "again when the operator has upgraded it");
        }
        if (session_refusal(session) != REFUSAL_NOT_READY || time_boot_ms() >= deadline_ms) {
            return report_refusal(cli, what, session_refusal_said(session));
        }
        (void)usleep(RETRY_PAUSE_US);
    }
}

enum exit_code audit_report_unexpected(const struct cli *cli)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_AUDIT_ALTERED, "the coordinator's answer does not fit the request");

    return report_refusal(cli, "read the audit log", &refusal);
}

/* --- the remembered head --- */

static enum exit_code memory_path(const struct cli *cli, const char *suffix,
                                  char ret_path[PATH_MAX])
{
    struct digest perimeter_id;

    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    if (!remember_path(&cli->client, &perimeter_id, phrase_of(".audit%s", suffix).text, ret_path)) {
        return report(cli, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                      "there is no directory in which to record the audit log's head");
    }
    return EXIT_DONE;
}

static enum exit_code memory_load(const struct cli *cli, const char *path,
                                  struct signed_head *ret_head)
{
    struct digest perimeter_id;

    if (!file_exists(path)) {
        return EXIT_DONE;
    }
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    CLI_TRY(file_load(&cli->client, path, AUDIT_HEAD_SIZE_MAX, &ret_head->bytes));
    if (audit_head_check(bytes_view(&ret_head->bytes), &perimeter_id, &ret_head->head, NULL) !=
        STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      "remove it; `tccpctl audit verify --since` then checks against an export",
                      "%s is damaged", path);
    }
    return EXIT_DONE;
}

static enum exit_code memory_store(const struct cli *cli, const char *suffix,
                                   const struct signed_head *head)
{
    char path[PATH_MAX];

    CLI_TRY(memory_path(cli, suffix, path));
    folders_make(path);
    return file_store(&cli->client, path, 0600, bytes_view(&head->bytes));
}

/* --- following the log --- */

/* `known` is NULL or empty if there is nothing to compare with. */
static enum exit_code check_extends(const struct cli *cli, const struct signed_head *known,
                                    const struct signed_head *head, const Tccp__AuditReply *reply,
                                    size_t position, const char *hint)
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
        CLI_TRY(memory_store(cli, ".refused", head));
        return report_refusal_with(cli, "trust the audit log", &refusal,
                                   hint ? hint : refusal_hint(refusal.code));
    }
    client_warn(&cli->client, "recovered",
                "the ETE's key holders have ordered a recovery (era %" PRIu64
                "), so the log may lack entries that it had at %s",
                head->head.era, time_show(known->head.time_s).text);
    (void)snprintf(suffix, sizeof suffix, ".era-%" PRIu64, known->head.era);
    return memory_store(cli, suffix, known);
}

enum exit_code audit_head_ask(const struct cli *cli, struct client_session *session,
                              const struct audit_vm *vm, const struct signed_head *since,
                              struct signed_head *ret_head)
{
    const struct audit_vm asked = vm ? *vm : (struct audit_vm){.purge = 0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(signed_head) struct signed_head known = {0};
    Tccp__AuditHeadGet get = TCCP__AUDIT_HEAD_GET__INIT;
    Tccp__AuditVm named = audit_vm_message(&asked);
    char path[PATH_MAX], hint[PATH_MAX + 256];

    CLI_TRY(memory_path(cli, "", path));
    CLI_TRY(memory_load(cli, path, &known));
    get.vm = vm ? &named : NULL;
    get.known_sizes = (uint64_t[]){known.head.size, since ? since->head.size : 0};
    get.n_known_sizes = 2;
    CLI_TRY(audit_ask(cli, session, ADMIN_REQUEST(audit_head_get, &get), &response));
    ASSERT(response);
    ret_head->bytes = protobuf_take(&response->audit->head);
    ret_head->last_prune = protobuf_take(&response->audit->last_prune);
    CLI_TRY(signed_head_verify(ret_head, cli, "the audit log"));
    if (!digest_equal(&ret_head->head.subject.vm, &asked.id) ||
        response->audit->n_slices != get.n_known_sizes) {
        return audit_report_unexpected(cli);
    }
    (void)snprintf(hint, sizeof hint,
                   "tell the ETE's key holders; the signed heads in %s and its .refused file are "
                   "your evidence. To accept the log anyway, move both elsewhere",
                   path);
    CLI_TRY(check_extends(cli, &known, ret_head, response->audit, 0, hint));
    CLI_TRY(check_extends(cli, since, ret_head, response->audit, 1, NULL));
    return digest_equal(&known.head.root, &ret_head->head.root) ? EXIT_DONE
                                                                : memory_store(cli, "", ret_head);
}
