#include "nodeagent/host/disk_disposal.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/disk_keys.h"
#include "nodeagent/host/kept_directory.h"

#include <stdlib.h>
#include <string.h>

/* What a disk's directory says about itself. */
struct evidence {
    bool has_data;
    uint64_t writer;   /* the last one, according to the file `keys`; 0: not known */
    uint64_t move_era; /* of the last move in which it took part; 0 if there was none */
};

static uint64_t writer_read(int own)
{
    OWN(fd) int fd = fd_open_regular(own, DISK_KEYS_FILE, O_RDONLY | O_NOFOLLOW);
    uint8_t content[DISK_KEYS_SIZE_MAX];
    const ssize_t size = fd < 0 ? -1 : fd_read_all(fd, content, sizeof content);
    struct disk_keys keys;

    return size > 0 && disk_keys_parse((struct view){content, (size_t)size}, &keys) == STATUS_OK
               ? keys.writer
               : 0;
}

/* An error must not make a directory look emptier than it is. The caller frees the entries. */
static enum status entries_read(int own, struct dirent ***ret_entries, int *ret_count,
                                struct refusal *ret_refusal)
{
    *ret_count = own < 0 ? 0 : scandirat(own, ".", ret_entries, NULL, NULL);
    return *ret_count >= 0 ? STATUS_OK
                           : refuse(ret_refusal, REFUSAL_DISK_MISSING, "the disk's directory: %s",
                                    strerror(errno));
}

static enum status evidence_read(const struct disk_place *place, struct evidence *ret_evidence,
                                 struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, own = -1;
    struct dirent **entries = NULL;
    int count;

    TRY(disk_folder_find(place, &all, &own, ret_refusal));
    TRY(entries_read(own, &entries, &count, ret_refusal));
    *ret_evidence = (struct evidence){.writer = own < 0 ? 0 : writer_read(own)};
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        uint64_t number;
        struct stat info;

        if (disk_file_number(name, &number)) {
            ret_evidence->has_data |=
                fstatat(own, name, &info, AT_SYMLINK_NOFOLLOW) != 0 || info.st_size > 0;
        } else if (disk_move_mark_generation(name, &number) &&
                   era_of(number) > ret_evidence->move_era) {
            ret_evidence->move_era = era_of(number);
        }
        free(entries[i]);
    }
    free((void *)entries);
    return STATUS_OK;
}

static bool is_obsolete(const struct evidence *files, const struct disk_state *recorded,
                        const struct disposal_grounds *grounds)
{
    /* A detached disk keeps its writer when it moves. After a forgotten move, what looks like a
     * stale copy can be the only one. Older coordinators do not say which copies are stale. */
    const bool may_be_only_copy = grounds->lists_deleted_snapshots && !grounds->is_deleted &&
                                  era_of(files->writer) != grounds->era;

    if (!files->has_data ||
        (files->writer != 0 && files->writer == recorded->writer && !may_be_only_copy)) {
        return true;
    }
    /* A restored state repeats the orders of its time, and the files may be younger. */
    if (era_of(grounds->generation) != grounds->era) {
        return false;
    }
    /* Whoever deletes a disk that was never opened does not expect it to hold anything. */
    if (grounds->is_deleted && recorded->writer != 0) {
        return true;
    }
    return files->move_era == grounds->era && files->writer <= grounds->generation;
}

static enum status set_aside(const struct disk_place *place, struct refusal *ret_refusal)
{
    TRY(kept_directory_add(place, KEPT_SET_ASIDE, ret_refusal));
    log_event(LOG_WARNING, "disk-set-aside", "disk=%s", hex_short(digest_view(&place->disk)).text);
    return STATUS_OK;
}

static bool snapshot_may_be_forgotten(uint64_t number, const struct disk_order *recorded,
                                      const struct disposal_grounds *grounds)
{
    for (unsigned i = 0; i < grounds->deleted_count; i++) {
        if (grounds->deleted_snapshots[i] == number) {
            return false;
        }
    }
    return grounds->lists_deleted_snapshots && number != 0 && era_of(number) != grounds->era &&
           !disk_order_has_snapshot(recorded, number);
}

enum status disk_dispose_snapshots(const struct disk_place *place, uint64_t bound,
                                   const struct disk_order *recorded,
                                   const struct disposal_grounds *grounds,
                                   struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, own = -1;
    struct dirent **entries = NULL;
    enum status status = STATUS_OK;
    int count;

    TRY(disk_folder_find(place, &all, &own, ret_refusal));
    TRY(entries_read(own, &entries, &count, ret_refusal));
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        uint64_t number;

        /* A snapshot without its tree was never finished. */
        if (status == STATUS_OK && disk_file_number(name, &number) && number < bound &&
            strcmp(name, disk_file_name(number, STORE_FILE_TREE).text) == 0 &&
            snapshot_may_be_forgotten(number, recorded, grounds)) {
            status = kept_directory_add_snapshot(place, number, ret_refusal);
        }
        free(entries[i]);
    }
    free((void *)entries);
    TRY(status);
    return disk_folder_tidy(place, bound, recorded, ret_refusal);
}

enum status disk_dispose(const struct disk_place *place, const struct disk_order *recorded,
                         const struct disposal_grounds *grounds, struct refusal *ret_refusal)
{
    struct evidence files;

    TRY(evidence_read(place, &files, ret_refusal));
    disk_discard_incoming(place);
    if (!is_obsolete(&files, &recorded->state, grounds)) {
        return set_aside(place, ret_refusal);
    }
    if (grounds->keeps_files) {
        const enum status status = kept_directory_add(place, KEPT_DELETED, ret_refusal);

        /* On a full file system the move can fail, and then erasing is what frees space. */
        if (status != STATUS_FULL) {
            return status;
        }
    } else if (!grounds->is_deleted) {
        /* Only the recorded snapshots have moved with the disk. */
        TRY(disk_dispose_snapshots(place, UINT64_MAX, recorded, grounds, ret_refusal));
    }
    return disk_folder_erase(place, ret_refusal);
}

enum status disk_make_way(const struct disk_place *place, struct refusal *ret_refusal)
{
    struct evidence files;

    /* The coordinator sends no disk to a node on which it knows of a copy. */
    TRY(evidence_read(place, &files, ret_refusal));
    return files.has_data ? set_aside(place, ret_refusal) : disk_folder_erase(place, ret_refusal);
}

void disk_discard_incoming(const struct disk_place *place)
{
    OWN(fd) int all = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OWN(fd) int incoming = disk_subdirectory_open(all, DISK_INCOMING_DIRECTORY, false);

    (void)kept_directory_erase(incoming, &place->disk, &(uint64_t){0});
}

void disk_mark_moving(const struct disk_place *place, uint64_t generation)
{
    OWN(fd) int all = -1, own = -1;
    struct refusal refusal;

    /* A directory without a mark counts as one of the first era. */
    if (era_of(generation) > 0 && place->folder &&
        disk_folder_find(place, &all, &own, &refusal) == STATUS_OK && own >= 0) {
        (void)disk_move_mark_create(own, generation);
    }
}
