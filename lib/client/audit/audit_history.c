#include "lib/client/audit/audit_history.h"

#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void audit_history_free(struct audit_history *history)
{
    while (history->count > 0) {
        bytes_free(&history->slices[--history->count]);
    }
    free(history->slices);
}

enum exit_code audit_history_fetch(struct client_session *session, const struct audit_head *head,
                                   const struct audit_vm *vm, struct audit_limits limits,
                                   struct audit_history *history)
{
    const struct client_context *client = session_context(session);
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

        CLIENT_TRY(audit_ask(session, ADMIN_REQUEST(audit_history_get, &get), &response));
        reply = response->audit;
        grown = reallocarray(history->slices, history->count + reply->n_slices + 1, sizeof *grown);
        ASSERT(grown);
        history->slices = grown;
        for (size_t i = 0; i < reply->n_slices; i++) {
            if (reply->slices[i].len == 0) {
                return audit_report_unexpected(client);
            }
            size += reply->slices[i].len + sizeof *grown;
            grown[history->count++] = protobuf_take(&reply->slices[i]);
        }
        if (size > limits.size_max || time_boot_ms() > limits.until_ms) {
            return client_fail_status(client, "read the VM's history", STATUS_TOO_LARGE);
        }
        if (!reply->next_is_missing && reply->next >= get.from) {
            return audit_report_unexpected(client);
        }
        get.from = reply->next_is_missing ? 0 : reply->next;
    }
    return EXIT_DONE;
}

enum exit_code audit_prune_note(const struct client_context *client, const struct signed_head *head,
                                struct audit_verifier *verifier)
{
    const struct view slice = bytes_view(&head->last_prune);

    return slice.size == 0 || audit_verifier_add_prune(verifier, slice) == STATUS_OK
               ? EXIT_DONE
               : audit_report_unexpected(client);
}

bool audit_lacks_pruned(const struct audit_verifier *verifier)
{
    return verifier->pruned_before > 0 && (verifier->gap_count > 0 || verifier->begins_late);
}

bool audit_lacks_unpruned(const struct audit_verifier *verifier)
{
    return verifier->gaps_end > verifier->pruned_before;
}

void audit_doubts_note(struct audit_doubts *doubts, const struct audit_entry *entry)
{
    doubts->was_recovered |= view_equal(entry->kind, view_string("vm-located")) ||
                             view_equal(entry->kind, view_string("recovered"));
    doubts->suspects_rollback |= view_equal(entry->kind, view_string("rollback-suspected"));
}

struct view audit_release_node(const struct audit_entry *entry)
{
    const struct view destination = audit_entry_text(entry, "destination");

    /* During a migration, "pseudonym" is the source. Older entries do not name the destination. */
    if (destination.size > 0 ||
        view_equal(audit_entry_text(entry, "to"), view_string("destination"))) {
        return destination;
    }
    /* A node that makes a backup has no pseudonym unless it is the VM's own. */
    if (view_equal(audit_entry_text(entry, "to"), view_string("another-node"))) {
        return (struct view){0};
    }
    return audit_entry_text(entry, "pseudonym");
}

static void release_note(void *argument, const struct audit_entry *entry)
{
    struct key_releases *releases = argument;
    const struct view node = audit_release_node(entry);
    struct key_release *release;

    audit_doubts_note(&releases->doubts, entry);
    if (!audit_entry_is_release(entry)) {
        return;
    }
    if (releases->count == KEY_RELEASE_COUNT_MAX) {
        releases->count--;
        memmove(releases->items, releases->items + 1, releases->count * sizeof *release);
    }
    release = &releases->items[releases->count++];
    release->index = entry->index;
    release->time_s = entry->time_s;
    release->generation = audit_entry_number(entry, "generation");
    (void)snprintf(release->kind, sizeof release->kind, "%.*s", (int)entry->kind.size,
                   entry->kind.data);
    (void)snprintf(release->node, sizeof release->node, "%.*s", (int)node.size,
                   node.size > 0 ? (const char *)node.data : "");
}

static enum status history_verify(const struct audit_history *history,
                                  struct audit_verifier *verifier, struct refusal *ret_refusal)
{
    for (size_t i = history->count; i > 0; i--) {
        TRY(audit_verifier_add(verifier, bytes_view(&history->slices[i - 1]), ret_refusal));
    }
    return audit_verifier_finish(verifier, ret_refusal);
}

enum exit_code key_releases_ask(struct client_session *session, const struct digest *vm,
                                struct audit_limits limits, struct key_releases *ret_releases)
{
    const struct client_context *client = session_context(session);
    const struct audit_vm asked = {.id = *vm};
    OWN(signed_head) struct signed_head head = {0};
    OWN(audit_history) struct audit_history history = {0};
    OWN(audit_verifier) struct audit_verifier verifier = {.next = 0};
    struct refusal refusal;

    CLIENT_TRY(
        audit_head_ask(session, &session_anchor(session)->perimeter_id, &asked, NULL, &head));
    CLIENT_TRY(audit_history_fetch(session, &head.head, &asked, limits, &history));
    *ret_releases = (struct key_releases){.signed_count = head.head.subject.releases,
                                          .signed_at_s = head.head.time_s};
    verifier = audit_verifier_new(&head.head, 0);
    verifier.on_entry = release_note;
    verifier.argument = ret_releases;
    CLIENT_TRY(audit_prune_note(client, &head, &verifier));
    CLIENT_TRY(client_check_either(client, "verify the audit log",
                                   history_verify(&history, &verifier, &refusal), &refusal));
    ret_releases->verified_count = verifier.release_count;
    ret_releases->pruned_at_s = audit_lacks_pruned(&verifier) ? verifier.pruned_at_s : 0;
    ret_releases->has_gap = audit_lacks_unpruned(&verifier);
    ret_releases->begins_late = verifier.begins_late;
    return EXIT_DONE;
}
