#include "lib/client/vm/disk_copies.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_wait.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum { POLL_MS = 50, RETRY_MS = 500, ID_LENGTH_MIN = 8, COPY_COUNT_MAX = 1 << 20 };

static const char list_hint[] = "`tccpctl vm disk copies` shows what the nodes have now";

void disk_copies_free(struct disk_copies *copies)
{
    free(TAKE(*copies).items);
}

/* --- listing --- */

static enum status page_append(struct disk_copies *copies, const Tccp__DiskCopiesReply *reply)
{
    if (copies->count + reply->n_copies > COPY_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    copies->items =
        reallocarray(copies->items, copies->count + reply->n_copies + 1, sizeof *copies->items);
    ASSERT(copies->items);
    for (size_t i = 0; i < reply->n_copies; i++) {
        const Tccp__DiskCopyStatus *message = reply->copies[i];
        struct known_copy *copy = &copies->items[copies->count];

        if (!stored_copy_decode(message->stored, &copy->stored)) {
            return STATUS_MALFORMED;
        }
        copy->is_shared = message->shared;
        (void)snprintf(copy->status, sizeof copy->status, "%s", message->status);
        (void)snprintf(copy->node, sizeof copy->node, "%s", message->node);
        (void)snprintf(copy->storage, sizeof copy->storage, "%s", message->storage);
        (void)snprintf(copy->customer_name, sizeof copy->customer_name, "%s",
                       message->customer_name);
        copies->count++;
    }
    copies->is_incomplete |= reply->is_incomplete && !reply->is_pending;
    return STATUS_OK;
}

static enum exit_code pages_ask(struct client_session *session, bool only_forgotten,
                                bool is_optional, struct disk_copies *copies)
{
    static const char what[] = "list the copies of disks";
    struct progress progress = {0};
    uint64_t begun_ms = 0;

    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        Tccp__DiskCopiesList message = TCCP__DISK_COPIES_LIST__INIT;
        Tccp__AdminRequest *request = ADMIN_REQUEST(disk_copies_list, &message);

        message.only_forgotten = only_forgotten;
        message.max_age_ms = begun_ms == 0 ? 0 : time_boot_ms() - begun_ms + 1;
        begun_ms = begun_ms ?: time_boot_ms();
        if (copies->count > 0) {
            message.after = message_optional_digest(&copies->items[copies->count - 1].stored.id);
        }
        CLIENT_TRY(is_optional ? session_ask_if_known(session, what, request, &response)
                               : session_ask(session, SESSION_READ, what, request, &response));
        if (!response) {
            return EXIT_DONE;
        }
        CLIENT_TRY(client_check(session_context(session), what,
                                page_append(copies, response->disk_copies)));
        if (response->disk_copies->is_pending) {
            progress_note_stall(&progress, session);
            uv_sleep(POLL_MS);
        } else if (!response->disk_copies->has_more) {
            return EXIT_DONE;
        }
    }
}

static int compare_copies(const void *left, const void *right)
{
    const struct stored_copy *one = left, *other = right;
    const int by_vm = strcmp(one->vm_name, other->vm_name);
    const int by_disk = strcmp(one->disk_name, other->disk_name);

    return by_vm ?: by_disk ?: stored_copy_is_later(other, one) - stored_copy_is_later(one, other);
}

static enum exit_code all_list(struct client_session *session, bool is_optional,
                               struct disk_copies *copies)
{
    CLIENT_TRY(pages_ask(session, false, is_optional, copies));
    if (copies->count > 0) {
        qsort(copies->items, copies->count, sizeof *copies->items, compare_copies);
    }
    if (copies->is_incomplete) {
        client_alert(
            session_context(session), "nodes-not-listed",
            "copies may be missing: a node is away or slow, is not trusted, cannot read its "
            "storage, or runs an earlier release");
    }
    return EXIT_DONE;
}

enum exit_code disk_copies_list(struct client_session *session, struct disk_copies *copies)
{
    return all_list(session, false, copies);
}

enum exit_code disk_copies_list_if_known(struct client_session *session, struct disk_copies *copies)
{
    return all_list(session, true, copies);
}

enum exit_code disk_copies_list_quietly(struct client_session *session, struct disk_copies *copies)
{
    return pages_ask(session, false, false, copies);
}

enum exit_code disk_copies_list_forgotten(struct client_session *session,
                                          struct disk_copies *copies)
{
    return pages_ask(session, true, true, copies);
}

static bool id_matches(const struct digest *id, const char *word)
{
    return strlen(word) >= ID_LENGTH_MIN && strncmp(hex_digest(id).text, word, strlen(word)) == 0;
}

bool known_copy_has_id(const struct known_copy *copy, const char *word)
{
    return id_matches(&copy->stored.id, word);
}

bool known_copy_matches(const struct known_copy *copy, const char *word)
{
    const struct stored_copy *stored = &copy->stored;

    return *word && (strcmp(stored->vm_name, word) == 0 || strcmp(stored->disk_name, word) == 0 ||
                     id_matches(&stored->id, word) || id_matches(&stored->disk, word) ||
                     id_matches(&stored->vm, word));
}

bool known_copy_is_in_pool(const struct known_copy *local, const struct disk_copies *copies)
{
    for (size_t i = 0; i < copies->count; i++) {
        const struct known_copy *copy = &copies->items[i];

        if (copy->is_shared && strcmp(copy->status, "current") == 0 &&
            digest_equal(&copy->stored.disk, &local->stored.disk)) {
            /* After a recovery, a later writer may have begun from other files than these. */
            return copy->stored.writer == local->stored.writer &&
                   copy->stored.sequence >= local->stored.sequence;
        }
    }
    return false;
}

struct phrase known_copy_title(const struct known_copy *copy)
{
    const struct stored_copy *stored = &copy->stored;

    return phrase_of("the %s copy %s of the %s%s%s%s", copy->status,
                     hex_short(digest_view(&stored->id)).text,
                     *stored->disk_name ? "disk " : "boot disk", stored->disk_name,
                     *stored->vm_name ? " of " : "", stored->vm_name);
}

/* --- downloading --- */

struct copy_download {
    struct client_session *session;
    const struct known_copy *copy;
    unsigned snapshot;
    struct progress progress;
    uint64_t size;
    bool *has_changed; /* may be NULL */
};

/* A new leader knows no copies until it is asked for the list. */
static enum exit_code copy_may_return(const struct copy_download *download, bool *ret_may_return)
{
    OWN(disk_copies) struct disk_copies copies = {0};

    CLIENT_TRY(pages_ask(download->session, false, false, &copies));
    *ret_may_return = copies.is_incomplete;
    for (size_t i = 0; i < copies.count; i++) {
        *ret_may_return |= digest_equal(&copies.items[i].stored.id, &download->copy->stored.id);
    }
    return EXIT_DONE;
}

static enum exit_code piece_ask(struct copy_download *download, Tccp__DiskCopyRead *message,
                                Tccp__AdminResponse **ret_response)
{
    static const char what[] = "download the copy";
    struct client_session *session = download->session;

    for (bool is_first = true;; is_first = false) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const enum exit_code exit_code = session_try(
            session, SESSION_READ, what, ADMIN_REQUEST(disk_copy_read, message), &response);
        const enum refusal_code code = session_refusal(session);
        struct refusal refusal;
        bool may_return = false;

        if (exit_code == EXIT_DONE || code == REFUSAL_NONE) {
            *ret_response = TAKE(response);
            return exit_code;
        }
        refusal = *session_refusal_said(session);
        progress_hide(&download->progress);
        if (code == REFUSAL_NOT_FOUND || code == REFUSAL_DISK_UNREACHABLE ||
            code == REFUSAL_WRONG_STATE) {
            CLIENT_TRY(copy_may_return(download, &may_return));
            if (!may_return && download->has_changed) {
                *download->has_changed = true;
                return EXIT_FAILED;
            }
        }
        if (!may_return || code == REFUSAL_WRONG_STATE) {
            return client_refuse_with(session_context(session), what, &refusal, list_hint)
                       ?: EXIT_FAILED;
        }
        if (is_first) {
            client_note(session_context(session), "waiting for the copy's node ...");
        }
        uv_sleep(RETRY_MS);
    }
}

static enum exit_code file_download(struct copy_download *download, unsigned file,
                                    const char *directory)
{
    const struct client_context *client = session_context(download->session);
    const struct stored_copy *stored = &download->copy->stored;
    Tccp__DiskCopyRead message = TCCP__DISK_COPY_READ__INIT;
    char path[IMAGE_PATH_SIZE];
    OWN(fd) int fd = -1;

    CLIENT_TRY(path_in(client, directory, stored_copy_file_name(file), path));
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return client_fail_errno(client, "write", path);
    }
    message.disk = protobuf_data(digest_view(&stored->disk));
    message.copy = protobuf_data(digest_view(&stored->id));
    message.file = download->snapshot * STORED_COPY_FILE_COUNT + file;
    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const Tccp__DiskCopyPiece *piece;

        session_restart_timeout(download->session);
        CLIENT_TRY(piece_ask(download, &message, &response));
        piece = response->disk_copy_piece;
        if (piece->data.len == 0) {
            break;
        }
        if (piece->offset < message.offset || piece->offset > INT64_MAX) {
            return client_fail_status(client, "download the copy", STATUS_MALFORMED);
        }
        if (lseek(fd, (off_t)piece->offset, SEEK_SET) < 0 ||
            !fd_write_all(fd, protobuf_view(piece->data))) {
            return client_fail_errno(client, "write", path);
        }
        message.offset = piece->offset + piece->data.len;
        download->size += piece->data.len;
        progress_update(&download->progress, download->session, download->size,
                        max_u64(download->size, stored->file_size));
    }
    /* Without the file, a rescue turns to the VM's launch record. */
    if (file == STORED_COPY_KEYS_FILE && message.offset == 0) {
        (void)unlink(path);
    }
    return EXIT_DONE;
}

enum exit_code known_copy_download(struct client_session *session, const struct known_copy *copy,
                                   unsigned snapshot, const char *directory, bool *ret_has_changed)
{
    struct copy_download download = {.session = session, .copy = copy, .snapshot = snapshot};
    enum exit_code exit_code = EXIT_DONE;

    download.has_changed = ret_has_changed;
    client_note(session_context(session), "downloading %s ...", known_copy_title(copy).text);
    session_wait_for_members(session);
    vm_wait_patiently(session);
    session_heed_interruptions(session, true);
    session_set_waiting(session, "the copy's node is away, or runs an earlier release",
                        "try again when an operator has brought it back or upgraded it");
    for (unsigned file = 0; exit_code == EXIT_DONE && file < STORED_COPY_FILE_COUNT; file++) {
        exit_code = file_download(&download, file, directory);
    }
    progress_hide(&download.progress);
    session_set_waiting(session, NULL, NULL);
    session_heed_interruptions(session, false);
    session_set_timeout(session, 0);
    return exit_code;
}

enum exit_code known_copy_discard(struct client_session *session, const struct known_copy *copy)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(disk_copies) struct disk_copies copies = {0};
    Tccp__DiskCopyDiscard message = TCCP__DISK_COPY_DISCARD__INIT;

    message.disk = protobuf_data(digest_view(&copy->stored.disk));
    message.copy = protobuf_data(digest_view(&copy->stored.id));
    CLIENT_TRY(session_ask(session, SESSION_CHANGE, "discard the copy",
                           ADMIN_REQUEST(disk_copy_discard, &message), &response));
    /* The leader's listing has to be current before a launch uses the copy's name again. */
    return pages_ask(session, false, false, &copies);
}
