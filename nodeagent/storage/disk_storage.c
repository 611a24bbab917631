#include "nodeagent/storage/disk_storage.h"

#include "lib/base/descriptor.h"
#include "lib/perimeter/era.h"
#include "nodeagent/storage/pool_disks.h"

#include <stdlib.h>
#include <string.h>

enum status disk_storage_open(const struct disk_place *place, enum disk_opening opening,
                              int ret_files[STORE_FILE_COUNT], struct refusal *ret_refusal)
{
    return place->pool ? pool_disk_open(place, opening, ret_files, ret_refusal)
                       : disk_folder_open(place, 0, opening, ret_files, ret_refusal);
}

enum status disk_storage_open_snapshot(const struct disk_place *place, uint64_t number,
                                       int ret_files[STORE_FILE_COUNT], struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_open_snapshot
                        : disk_folder_open_read_only)(place, number, ret_files, ret_refusal);
}

enum status disk_storage_snapshot(const struct disk_place *place, uint64_t number,
                                  struct disk_copying *copying, struct refusal *ret_refusal)
{
    return place->pool ? pool_disk_snapshot(place, number, ret_refusal)
                       : disk_folder_snapshot(place, number, copying, ret_refusal);
}

enum status disk_storage_restore(const struct disk_place *place, uint64_t number,
                                 struct disk_copying *copying, struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_restore : disk_folder_restore)(place, number, copying,
                                                                   ret_refusal);
}

enum status disk_storage_export(const struct disk_place *place, uint64_t number,
                                const char *exports, struct disk_copying *copying,
                                struct refusal *ret_refusal)
{
    const struct disk_place target = {.folder = exports, .disk = place->disk};
    int files[STORE_FILE_COUNT];
    enum status status;

    if (!place->pool) {
        return disk_folder_export(place, number, exports, copying, ret_refusal);
    }
    TRY(pool_disk_open_snapshot(place, number, files, ret_refusal));
    status = disk_folder_export_files(files, number, &target, copying, ret_refusal);
    fd_close_all(files, STORE_FILE_COUNT);
    return status;
}

static void entry_survey(int own, const char *name, struct stored_survey *survey)
{
    uint64_t number;
    struct stat info;

    if (disk_file_number(name, &number)) {
        survey->has_data |= fstatat(own, name, &info, AT_SYMLINK_NOFOLLOW) != 0 || info.st_size > 0;
        /* A snapshot without its tree was never finished. */
        if (number != 0 && strcmp(name, disk_file_name(number, STORE_FILE_TREE).text) == 0) {
            stored_survey_add_snapshot(survey, number);
        }
    } else if (disk_move_mark_generation(name, &number) && era_of(number) > survey->move_era) {
        survey->move_era = era_of(number);
    }
}

static void keys_survey(int own, struct stored_survey *survey)
{
    OWN(fd) int fd = fd_open_regular(own, DISK_KEYS_FILE, O_RDONLY | O_NOFOLLOW);
    uint8_t content[DISK_KEYS_SIZE_MAX];
    const ssize_t size = fd < 0 ? -1 : fd_read_all(fd, content, sizeof content);

    stored_survey_add_keys(survey, (struct view){content, size > 0 ? (size_t)size : 0});
}

static enum status directory_survey(const struct disk_place *place,
                                    struct stored_survey *ret_survey, struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, own = -1;
    struct dirent **entries = NULL;
    int count;

    *ret_survey = (struct stored_survey){.has_data = false};
    TRY(disk_folder_find(place, &all, &own, ret_refusal));
    if (own < 0) {
        return STATUS_OK;
    }
    count = scandirat(own, ".", &entries, NULL, NULL);
    if (count < 0) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the disk's directory: %s",
                      strerror(errno));
    }
    keys_survey(own, ret_survey);
    for (int i = 0; i < count; i++) {
        entry_survey(own, entries[i]->d_name, ret_survey);
        free(entries[i]);
    }
    free((void *)entries);
    return STATUS_OK;
}

enum status disk_storage_survey(const struct disk_place *place, struct stored_survey *ret_survey,
                                struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_survey : directory_survey)(place, ret_survey, ret_refusal);
}

enum status disk_storage_tidy(const struct disk_place *place, uint64_t bound,
                              const struct disk_order *kept, struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_tidy : disk_folder_tidy)(place, bound, kept, ret_refusal);
}

enum status disk_storage_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_erase : disk_folder_erase)(place, ret_refusal);
}

enum status disk_storage_keep(const struct disk_place *place, enum kept_reason reason,
                              struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_keep : kept_directory_add)(place, reason, ret_refusal);
}

enum status disk_storage_keep_snapshot(const struct disk_place *place, uint64_t number,
                                       struct refusal *ret_refusal)
{
    return (place->pool ? pool_disk_keep_snapshot : kept_directory_add_snapshot)(place, number,
                                                                                 ret_refusal);
}
