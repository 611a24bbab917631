#include "nodeagent/image/image_overlay.h"

#include "nodeagent/qemu/vm.h"
#include "nodeagent/storage/storage_mark.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/image/luks_image.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Of an overlay that is not whole yet. */
#define NEW_SUFFIX ".new"

enum {
    GENERATION_DIGITS_MAX = 20,
    NAME_SIZE = HEX_SIZE(SHA256_SIZE) + 1 + GENERATION_DIGITS_MAX + sizeof NEW_SUFFIX - 1,
};

static void name_print(const struct digest *vm, uint64_t start_generation, const char *suffix,
                       char ret_name[NAME_SIZE])
{
    (void)snprintf(ret_name, NAME_SIZE, "%s.%" PRIu64 "%s", hex_digest(vm).text, start_generation,
                   suffix);
}

static enum status path_print(const char *folder, const char *name, char ret_path[PATH_MAX],
                              struct refusal *ret_refusal)
{
    return snprintf(ret_path, PATH_MAX, "%s/%s", folder, name) < PATH_MAX
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MALFORMED,
                        "the overlay's directory has too long a name");
}

/* --- the shared folder --- */

static enum status folder_open(const struct overlay_order *order, int *ret_folder,
                               struct refusal *ret_refusal)
{
    OWN(fd) int folder = -1;
    struct stat info;

    TRY(storage_open(order->folder, "the node's shared directory",
                     &(struct known_file){order->vm, order->start_generation}, &folder,
                     ret_refusal));
    if (fstat(folder, &info) != 0) {
        return STATUS_IO;
    }
    /* qemu-img goes by the name: nobody may put another file in its place. */
    if ((info.st_mode & S_IWOTH) && !(info.st_mode & S_ISVTX)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "anybody may rename files in this node's shared directory");
    }
    *ret_folder = fd_take(&folder);
    return STATUS_OK;
}

/* STATUS_NOT_FOUND where the name is free. A pipe of that name must not hold us up. */
static enum status regular_open(int folder, const char *name, int access_mode, int *ret_fd,
                                struct refusal *ret_refusal)
{
    *ret_fd = fd_open_regular(folder, name, access_mode | O_NOFOLLOW);
    if (*ret_fd >= 0 || errno == ENOENT) {
        return *ret_fd >= 0 ? STATUS_OK : STATUS_NOT_FOUND;
    }
    if (errno == EINVAL || errno == ELOOP || errno == EISDIR || errno == ENXIO) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "%s in the shared directory is not a regular file", name);
    }
    return refuse(ret_refusal, REFUSAL_MALFORMED, "%s in the shared directory: %s", name,
                  strerror(errno));
}

/* The VM runs all the same, and most migrations are slower than a cache is late. */
static void cache_warn(const char *folder, int fd)
{
    if (!vm_disk_is_direct(fd)) {
        log_event(LOG_WARNING, "shared-directory-is-cached",
                  "directory=\"%s\" detail=\"its file system has no O_DIRECT: after a migration a "
                  "guest may "
                  "read old blocks; share the directory by NFS, or another one that has it\"",
                  folder);
    }
}

static void regular_remove(int folder, const char *name)
{
    struct stat info;

    if (fstatat(folder, name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(info.st_mode) &&
        unlinkat(folder, name, 0) != 0) {
        log_event(LOG_WARNING, "overlay-left", "file=%s error=\"%s\"", name, strerror(errno));
    }
}

/* Free, or a file that a start which came to nothing left. */
static enum status name_check(int folder, const char *name, struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;
    enum status status = regular_open(folder, name, O_RDONLY, &fd, ret_refusal);

    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* Whether a file is an overlay of that VM, whole or not, from before this start. */
static bool is_older(const struct overlay_order *order, const char *name)
{
    static const char *const suffixes[] = {"", NEW_SUFFIX};
    char expected[NAME_SIZE];
    uint64_t generation;

    if (strlen(name) < HEX_SIZE(SHA256_SIZE)) {
        return false;
    }
    generation = strtoull(name + HEX_SIZE(SHA256_SIZE), NULL, 10);
    if (generation >= order->start_generation) {
        return false;
    }
    /* Only what would be written just so is ours. */
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        name_print(&order->vm, generation, suffixes[i], expected);
        if (strcmp(name, expected) == 0) {
            return true;
        }
    }
    return false;
}

static void older_remove(int folder, const struct overlay_order *order)
{
    DIR *files = fd_open_listing(folder);
    const struct dirent *file;

    if (!files) {
        log_event(LOG_WARNING, "overlay-left", "error=\"%s\"", strerror(errno));
        return;
    }
    while ((file = readdir(files))) {
        if (is_older(order, file->d_name)) {
            regular_remove(folder, file->d_name);
        }
    }
    (void)closedir(files);
}

/* --- an overlay of each kind --- */

static enum status private_open(const struct overlay_order *order, uint64_t disk_size, int *ret_fd,
                                struct refusal *ret_refusal)
{
    char path[PATH_MAX];

    TRY(path_print(order->folder, hex_digest(&order->vm).text, path, ret_refusal));
    TRY(luks_image_create(path, disk_size, order->key, ret_refusal));
    *ret_fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    (void)unlink(path);
    return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
}

static enum status new_check(const struct overlay_order *order, int folder,
                             struct refusal *ret_refusal)
{
    char name[NAME_SIZE];

    name_print(&order->vm, order->start_generation, NEW_SUFFIX, name);
    TRY(name_check(folder, name, ret_refusal));
    name_print(&order->vm, order->start_generation, "", name);
    return name_check(folder, name, ret_refusal);
}

/* From the temporary name to the real one. */
static enum status new_place(int folder, const char *temporary, const char *name, int *ret_fd,
                             struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;
    enum status status = regular_open(folder, temporary, O_RDWR, &fd, ret_refusal);

    if (status == STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                      "%s went away from the shared directory while it was made", temporary);
    }
    TRY(status);
    if (renameat(folder, temporary, folder, name) != 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s in the shared directory: %s", name,
                      strerror(errno));
    }
    *ret_fd = fd_take(&fd);
    return STATUS_OK;
}

static enum status new_open(const struct overlay_order *order, uint64_t disk_size, int *ret_fd,
                            struct refusal *ret_refusal)
{
    OWN(fd) int folder = -1;
    char name[NAME_SIZE], temporary[NAME_SIZE], path[PATH_MAX];
    enum status status;

    name_print(&order->vm, order->start_generation, "", name);
    name_print(&order->vm, order->start_generation, NEW_SUFFIX, temporary);
    TRY(path_print(order->folder, temporary, path, ret_refusal));
    TRY(folder_open(order, &folder, ret_refusal));
    TRY(new_check(order, folder, ret_refusal));
    regular_remove(folder, temporary);
    TRY(luks_image_create(path, disk_size, order->key, ret_refusal));
    status = new_place(folder, temporary, name, ret_fd, ret_refusal);
    if (status != STATUS_OK) {
        regular_remove(folder, temporary);
        return status;
    }
    cache_warn(order->folder, *ret_fd);
    older_remove(folder, order);
    return STATUS_OK;
}

static enum status existing_find(const struct overlay_order *order, int *ret_fd,
                                 struct refusal *ret_refusal)
{
    OWN(fd) int folder = -1;
    char name[NAME_SIZE];
    enum status status;

    name_print(&order->vm, order->start_generation, "", name);
    TRY(folder_open(order, &folder, ret_refusal));
    status = regular_open(folder, name, O_RDWR, ret_fd, ret_refusal);
    return status == STATUS_NOT_FOUND
               ? refuse(ret_refusal, REFUSAL_NOT_FOUND,
                        "the VM's disk is not in this node's shared directory")
               : status;
}

static enum status existing_open(const struct overlay_order *order, uint64_t disk_size, int *ret_fd,
                                 struct refusal *ret_refusal)
{
    uint64_t size = 0;
    OWN(fd) int fd = -1;

    TRY(existing_find(order, &fd, ret_refusal));
    cache_warn(order->folder, fd);
    /* What names other files must not come to QEMU. */
    TRY(luks_image_inspect(fd, &size, ret_refusal));
    if (size != disk_size) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the VM's overlay is for a disk of %" PRIu64 " bytes, not %" PRIu64, size,
                      disk_size);
    }
    *ret_fd = fd_take(&fd);
    return STATUS_OK;
}

enum status image_overlay_check(const struct overlay_order *order, struct refusal *ret_refusal)
{
    OWN(fd) int folder = -1;
    OWN(fd) int fd = -1;

    switch (order->mode) {
    case OVERLAY_PRIVATE:
        return STATUS_OK;
    case OVERLAY_SHARED_NEW:
        TRY(folder_open(order, &folder, ret_refusal));
        return new_check(order, folder, ret_refusal);
    case OVERLAY_SHARED_EXISTING:
        return existing_find(order, &fd, ret_refusal);
    }
    return STATUS_UNSUPPORTED;
}

enum status image_overlay_open(const struct overlay_order *order, uint64_t disk_size, int *ret_fd,
                               struct refusal *ret_refusal)
{
    switch (order->mode) {
    case OVERLAY_PRIVATE:
        return private_open(order, disk_size, ret_fd, ret_refusal);
    case OVERLAY_SHARED_NEW:
        return new_open(order, disk_size, ret_fd, ret_refusal);
    case OVERLAY_SHARED_EXISTING:
        return existing_open(order, disk_size, ret_fd, ret_refusal);
    }
    return STATUS_UNSUPPORTED;
}

void image_overlay_remove(const char *shared_folder, const struct digest *vm,
                          uint64_t start_generation)
{
    static const char *const suffixes[] = {"", NEW_SUFFIX};
    OWN(fd) int folder = -1;
    char name[NAME_SIZE];
    const struct overlay_order order = {
        .folder = shared_folder, .vm = *vm, .start_generation = start_generation};
    struct refusal refusal = {0};

    if (folder_open(&order, &folder, &refusal) != STATUS_OK) {
        log_event(LOG_WARNING, "overlay-left", "detail=\"%s\"", refusal.detail);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        name_print(vm, start_generation, suffixes[i], name);
        regular_remove(folder, name);
    }
}
