#include "nodeagent/storage/export_directory.h"

#include "lib/base/descriptor.h"
#include "nodeagent/storage/disk_directory.h"

#include <string.h>

enum { EXPORT_DIRECTORY_MODE = 0755 };

enum status export_directory_add(const char *exports, const struct disk_place *place,
                                 uint64_t number, struct disk_copying *copying,
                                 struct refusal *ret_refusal)
{
    OWN(disk_directory)
    struct disk_directory target = disk_directory_of_export(exports, &place->disk);
    OWN(disk_handle) struct disk_handle snapshot = {0};
    enum status status;

    ASSERT(number != 0);
    TRY(disk_driver(place)->open_read_only(place, number, &snapshot, ret_refusal));
    TRY(disk_directory_open(&target, true, ret_refusal));
    (void)fchmod(target.own, EXPORT_DIRECTORY_MODE);
    (void)futimens(target.own, NULL); /* Its age counts from now. */
    if (disk_directory_has(&target, disk_file_name(number, STORE_FILE_TREE))) {
        return disk_directory_sync(&target, ret_refusal);
    }
    TRY(disk_directory_remove_files(&target, 0, UINT64_MAX, NULL, ret_refusal));
    status = disk_directory_fill(&target, number, &snapshot, copying, ret_refusal);
    if (status != STATUS_OK) {
        (void)!export_directory_remove(exports, &place->disk, 0, UINT64_MAX, NULL, NULL);
    }
    return status;
}

enum status export_directory_remove(const char *exports, const struct digest *disk, uint64_t first,
                                    uint64_t last, const struct disk_order *kept,
                                    struct refusal *ret_refusal)
{
    OWN(disk_directory) struct disk_directory export = disk_directory_of_export(exports, disk);

    TRY(disk_directory_find(&export, ret_refusal));
    if (export.own >= 0) {
        TRY(disk_directory_remove_files(&export, first, last, kept, ret_refusal));
        (void)unlinkat(export.parent, export.name, AT_REMOVEDIR);
    }
    return STATUS_OK;
}

static bool disk_of_export(const char *name, struct digest *ret_disk)
{
    char digits[HEX_SIZE(SHA256_SIZE)];

    (void)snprintf(digits, sizeof digits, "%.*s", (int)sizeof digits - 1, name);
    return hex_decode(digits, ret_disk->bytes, sizeof ret_disk->bytes) == STATUS_OK &&
           strcmp(name, disk_directory_of_export("", ret_disk).name) == 0;
}

void export_directory_sweep(const char *exports, time_t before_s)
{
    DIR *listing = opendir(exports);
    const struct dirent *entry;
    struct digest disk;
    struct stat info;

    if (!listing) {
        return;
    }
    while ((entry = readdir(listing))) {
        if (disk_of_export(entry->d_name, &disk) &&
            fstatat(dirfd(listing), entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            info.st_mtime < before_s) {
            (void)!export_directory_remove(exports, &disk, 0, UINT64_MAX, NULL, NULL);
        }
    }
    (void)closedir(listing);
}
