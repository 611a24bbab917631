/*
 * Warns a customer of a rollback of the coordinator (docs/guide/suspend.md).
 *
 * Invariants:
 * - Nothing here fails a command, because an owner must be able to stop a VM after a rollback.
 * - The warnings also appear with -q.
 * - The head is kept apart from that of the `audit` commands, which refuse a log that lost entries.
 */
#include "lib/client/session/session.h"

#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/remember.h"
#include "lib/protocol/audit/audit_head.h"

#include <inttypes.h>
#include <limits.h>

static bool store(const char *path, struct view content)
{
    folders_make(path);
    return file_try_store(path, 0600, content);
}

/* Warns once of each suspicion that the coordinator has recorded. The time 0 means none. */
static void rollback_warn_of_suspicion(const struct client_context *client,
                                       const struct digest *perimeter_id, uint64_t suspected_at_s)
{
    char path[PATH_MAX];
    const bool has_path = remember_path(client, perimeter_id,
                                        phrase_of(".rollback-%" PRIu64, suspected_at_s).text, path);

    if (suspected_at_s == 0 || (has_path && file_exists(path))) {
        return;
    }
    client_alert(client, "rollback-suspected",
                 "the coordinator may have been rolled back at %s; check that your last "
                 "changes before then are still in effect",
                 time_show(suspected_at_s).text);
    if (has_path) {
        (void)store(path, view_string(""));
    }
}

/* A missing or damaged file leaves nothing to compare with. */
static bool head_load(const struct digest *perimeter_id, const char *path, struct bytes *ret_bytes,
                      struct audit_head *ret_head)
{
    const struct client_context silent = {.quiet = true};

    return file_load(&silent, path, AUDIT_HEAD_SIZE_MAX, ret_bytes) == EXIT_DONE &&
           audit_head_check(bytes_view(ret_bytes), perimeter_id, ret_head, NULL) == STATUS_OK;
}

/* Only the key holders can begin an era or an epoch, and they may give entries up in doing so. */
static bool continues(const struct audit_head *head, const struct audit_head *known,
                      struct view proof)
{
    return head->era > known->era || head->scope.epoch > known->scope.epoch ||
           audit_head_check_extends(head, known, proof, NULL) == STATUS_OK;
}

/* Returns true if the log does not continue the remembered head. */
static bool head_follow(const struct digest *perimeter_id, struct client_session *session,
                        const char *path, const char *lost_path)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes known_bytes = {0};
    Tccp__AuditHeadGet get = TCCP__AUDIT_HEAD_GET__INIT;
    struct audit_head known = {0}, head;
    const bool is_known = head_load(perimeter_id, path, &known_bytes, &known);
    bool is_lost;

    get.known_sizes = &known.size;
    get.n_known_sizes = is_known;
    /* Without an answer the remembered head stays, and the next command compares it. */
    if (session_ask(session, SESSION_READ, "read the audit log",
                    ADMIN_REQUEST(audit_head_get, &get), &response) != EXIT_DONE ||
        response->audit->n_slices != get.n_known_sizes ||
        audit_head_check(protobuf_view(response->audit->head), perimeter_id, &head, NULL) !=
            STATUS_OK) {
        return false;
    }
    is_lost = is_known && !continues(&head, &known, protobuf_view(response->audit->slices[0]));
    if (is_lost && !store(lost_path, bytes_view(&known_bytes))) {
        return true;
    }
    if (!is_known || !digest_equal(&head.root, &known.root)) {
        (void)store(path, protobuf_view(response->audit->head));
    }
    return is_lost;
}

/* Compares the audit log with the remembered head, and remembers the present one. A head that the
 * log does not continue is kept, and causes a warning until the user removes it. */
static void rollback_check_head(const struct digest *perimeter_id, struct client_session *session)
{
    const struct client_context *client = session_context(session);
    char path[PATH_MAX], lost_path[PATH_MAX];

    if (remember_path(client, perimeter_id, ".head", path) &&
        remember_path(client, perimeter_id, ".head.lost", lost_path) &&
        (head_follow(perimeter_id, session, path, lost_path) || file_exists(lost_path))) {
        client_alert(client, "audit-entries-lost",
                     "the audit log has lost entries that this machine has seen, so "
                     "recent changes may be undone. Check your VMs and tell the key holders; "
                     "then move the signed evidence in %s elsewhere",
                     lost_path);
    }
}

enum exit_code client_session_open(const struct client_context *client,
                                   struct session_config *config,
                                   struct client_session **ret_session)
{
    static const struct rollback_watch watch = {rollback_warn_of_suspicion, rollback_check_head};

    return session_open_with(client, config, &watch, ret_session);
}
