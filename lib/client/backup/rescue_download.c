#include "lib/client/backup/rescue_download.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/vm/disk_copies.h"

#include <stdlib.h>
#include <string.h>

struct downloads {
    size_t count;
    const struct known_copy *copies[DISK_SLOT_COUNT];
    char parent[PATH_MAX]; /* empty until it exists */
    char directories[DISK_SLOT_COUNT][IMAGE_PATH_SIZE];
};

static void downloads_cleanup(struct downloads *downloads)
{
    for (size_t i = 0; i < downloads->count; i++) {
        OWN(fd) int directory = open(downloads->directories[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        for (unsigned file = 0; directory >= 0 && file < STORED_COPY_FILE_COUNT; file++) {
            (void)unlinkat(directory, stored_copy_file_name(file), 0);
        }
        (void)rmdir(downloads->directories[i]);
    }
    (void)rmdir(downloads->parent);
}

static enum exit_code downloads_add(const struct client_context *client,
                                    struct downloads *downloads, const struct known_copy *copy)
{
    static const char hint[] = "`tccpctl vm disk copies -o wide` shows ids: name each copy by its "
                               "own, or a whole VM by the DISK ID of its boot disk";

    for (size_t i = 0; i < downloads->count; i++) {
        const struct known_copy *other = downloads->copies[i];

        if (other == copy) {
            return EXIT_DONE;
        }
        if (strcmp(other->stored.disk_name, copy->stored.disk_name) == 0) {
            return client_fail(client, EXIT_USAGE, hint, "a backup can hold either %s or %s",
                               known_copy_title(other).text, known_copy_title(copy).text);
        }
    }
    if (downloads->count == DISK_SLOT_COUNT) {
        return client_fail(client, EXIT_USAGE, hint, "a backup holds at most %d disks",
                           DISK_SLOT_COUNT);
    }
    downloads->copies[downloads->count++] = copy;
    return EXIT_DONE;
}

/* `vm disk move` discards the local files, which hold nothing that the pool lacks. Any others may
 * have diverged, so the user has to choose. */
static bool has_moved_on(const struct disk_copies *copies, const struct known_copy *local)
{
    if (local->stored.area != COPY_AREA_DELETED) {
        return !local->is_shared && known_copy_is_in_pool(local, copies);
    }
    for (size_t i = 0; i < copies->count && !local->is_shared; i++) {
        const struct known_copy *copy = &copies->items[i];

        if (copy->is_shared && digest_equal(&copy->stored.disk, &local->stored.disk) &&
            !stored_copy_is_later(&local->stored, &copy->stored)) {
            return true;
        }
    }
    return false;
}

static enum exit_code downloads_choose(const struct client_context *client,
                                       struct downloads *downloads,
                                       const struct disk_copies *copies, const char *word)
{
    bool is_found = false;

    for (size_t i = 0; i < copies->count; i++) {
        const struct known_copy *copy = &copies->items[i];

        if (known_copy_has_id(copy, word) ||
            (known_copy_matches(copy, word) && !has_moved_on(copies, copy))) {
            is_found = true;
            CLIENT_TRY(downloads_add(client, downloads, copy));
        }
    }
    return is_found ? EXIT_DONE
                    : client_fail(client, EXIT_NOT_FOUND, "`tccpctl vm disk copies` lists yours",
                                  "no node has a disk of %s", word);
}

static bool is_downloaded(const struct downloads *downloads, const struct digest *disk)
{
    for (size_t i = 0; i < downloads->count; i++) {
        if (digest_equal(&downloads->copies[i]->stored.disk, disk)) {
            return true;
        }
    }
    return false;
}

/* A copy's id names one disk, although the user may mean its whole VM. */
static void omissions_warn(const struct client_context *client, const struct downloads *downloads,
                           const struct disk_copies *copies)
{
    for (size_t i = 0; i < copies->count; i++) {
        const struct known_copy *copy = &copies->items[i];

        if (is_downloaded(downloads, &copy->stored.vm) &&
            !is_downloaded(downloads, &copy->stored.disk)) {
            client_warn(client, "disk-not-rescued",
                        "the backup will lack %s, unless you name that too",
                        known_copy_title(copy).text);
        }
    }
    client_note(client, "the backup will have no snapshots; if a disk has any that you need, "
                        "rescue each with --nth-snapshot");
}

/* The backup's file system has to be large anyway, which /tmp may not be. */
static enum exit_code parent_make(const struct client_context *client, struct downloads *downloads,
                                  const char *out)
{
    char beside[PATH_MAX], path[PATH_MAX];

    if (file_exists(out)) {
        return client_fail(client, EXIT_FAILED, "name a directory that does not exist yet",
                           "cannot rescue the VM: %s exists already", out);
    }
    CLIENT_TRY(path_extend(client, out, "", beside));
    for (size_t length = strlen(beside); length > 1 && beside[length - 1] == '/'; length--) {
        beside[length - 1] = '\0';
    }
    CLIENT_TRY(path_extend(client, beside, ".download.XXXXXX", path));
    if (!mkdtemp(path)) {
        return client_fail_errno(client, "create", out);
    }
    memcpy(downloads->parent, path, sizeof path);
    return EXIT_DONE;
}

static enum exit_code rescue_try(const struct rescue_request *request, bool *ret_has_changed,
                                 struct backup_result *ret_result)
{
    const struct client_context *client = session_context(request->session);
    OWN(disk_copies) struct disk_copies copies = {0};
    OWN(downloads) struct downloads downloads = {0};
    struct rescue_request local = *request;
    const char *directories[DISK_SLOT_COUNT];

    CLIENT_TRY(disk_copies_list(request->session, &copies));
    for (size_t i = 0; i < request->disk_count; i++) {
        CLIENT_TRY(downloads_choose(client, &downloads, &copies, request->disks[i]));
    }
    if (request->snapshot != 0 && downloads.count > 1) {
        return client_fail(client, EXIT_USAGE,
                           "name one copy by its id, which `tccpctl vm disk copies` shows",
                           "snapshots are rescued one disk at a time");
    }
    CLIENT_TRY(parent_make(client, &downloads, request->out));
    if (request->snapshot == 0) {
        omissions_warn(client, &downloads, &copies);
    }
    for (size_t i = 0; i < downloads.count; i++) {
        const struct known_copy *copy = downloads.copies[i];

        directories[i] = downloads.directories[i];
        CLIENT_TRY(path_in(client, downloads.parent, hex_digest(&copy->stored.disk).text,
                           downloads.directories[i]));
        CLIENT_TRY(folder_make(client, directories[i]));
        CLIENT_TRY(known_copy_download(request->session, copy, request->snapshot, directories[i],
                                       ret_has_changed));
    }
    local.accepts_older |= request->snapshot != 0;
    local.disks = directories;
    local.disk_count = downloads.count;
    return backup_rescue(client, &local, ret_result);
}

/* Just after a deletion, a node may move the disk to its deleted ones while it is downloaded. */
enum exit_code backup_rescue_from_nodes(const struct rescue_request *request,
                                        struct backup_result *ret_result)
{
    bool has_changed = false;
    const enum exit_code result = rescue_try(request, &has_changed, ret_result);

    if (!has_changed) {
        return result;
    }
    client_note(session_context(request->session),
                "the copy has changed, so the download starts again");
    session_restart_timeout(request->session);
    return rescue_try(request, NULL, ret_result);
}
