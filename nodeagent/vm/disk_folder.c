#include "nodeagent/vm/disk_folder.h"

#include "lib/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The folder of all disks, and that of one VM in it; -1: not open. */
struct disk_folders {
    int all, own;
    char name[HEX_SIZE(SHA256_SIZE)];
};

static void disk_folders_close(struct disk_folders *folders)
{
    if (folders->all >= 0) {
        (void)close(folders->all);
    }
    if (folders->own >= 0) {
        (void)close(folders->own);
    }
}
DEFINE_OWN_VALUE(disk_folders, disk_folders_close)

struct file_name {
    char text[40];
};

static struct file_name name_of(uint64_t number, enum store_file file)
{
    struct file_name name;

    (void)snprintf(name.text, sizeof name.text, "%" PRIu64 ".%s", number, store_file_name(file));
    return name;
}

/* Customers read this: it names no path of the host. */
static enum status missing(const char *what, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s: %s", what, strerror(errno));
}

static enum status all_open(const struct disk_place *place, struct disk_folders *folders,
                            struct refusal *ret_refusal)
{
    hex_encode(digest_view(&place->vm), folders->name);
    folders->all = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return folders->all >= 0 ? STATUS_OK : missing("the node's folder of disks", ret_refusal);
}

static bool own_open(struct disk_folders *folders)
{
    folders->own =
        openat(folders->all, folders->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return folders->own >= 0;
}

/* A pipe of that name must not hold us up. */
static enum status file_open(int folder, struct file_name name, enum disk_opening opening,
                             int *ret_fd, struct refusal *ret_refusal)
{
    static const int flags[] = {[DISK_FILES_EXISTING] = 0,
                                [DISK_FILES_ANY] = O_CREAT,
                                [DISK_FILES_EMPTY] = O_CREAT | O_TRUNC,
                                [DISK_FILES_NEW] = O_CREAT | O_EXCL};
    const int fd =
        openat(folder, name.text,
               O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | flags[opening], 0600);
    struct stat info;

    if (fd < 0) {
        return missing(name.text, ret_refusal);
    }
    if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode) || fcntl(fd, F_SETFL, 0) != 0) {
        (void)close(fd);
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "%s is no regular file", name.text);
    }
    *ret_fd = fd;
    return STATUS_OK;
}

enum status disk_folder_open(const struct disk_place *place, uint64_t number,
                             enum disk_opening opening, int ret_files[STORE_FILE_COUNT],
                             struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};
    const bool is_new = opening != DISK_FILES_EXISTING;
    enum status status = STATUS_OK;
    int files[STORE_FILE_COUNT];
    unsigned count = 0;

    TRY(all_open(place, &folders, ret_refusal));
    if ((is_new && mkdirat(folders.all, folders.name, 0700) != 0 && errno != EEXIST) ||
        !own_open(&folders)) {
        return missing("the disk's folder", ret_refusal);
    }
    while (status == STATUS_OK && count < STORE_FILE_COUNT) {
        status = file_open(folders.own, name_of(number, (enum store_file)count), opening,
                           &files[count], ret_refusal);
        count += status == STATUS_OK;
    }
    if (status == STATUS_OK && is_new && (fsync(folders.own) != 0 || fsync(folders.all) != 0)) {
        status = missing("the disk's folder", ret_refusal);
    }
    if (status != STATUS_OK) {
        while (count > 0) {
            (void)close(files[--count]);
        }
        return status;
    }
    memcpy(ret_files, files, sizeof files);
    return STATUS_OK;
}

enum status disk_folder_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    OWN(disk_folders) struct disk_folders folders = {.all = -1, .own = -1};

    TRY(all_open(place, &folders, ret_refusal));
    if (!own_open(&folders)) {
        return errno == ENOENT || errno == ENOTDIR ? STATUS_OK
                                                   : missing("the disk's folder", ret_refusal);
    }
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        const struct file_name name = name_of(0, (enum store_file)i);

        if (unlinkat(folders.own, name.text, 0) != 0 && errno != ENOENT && errno != EISDIR) {
            return missing(name.text, ret_refusal);
        }
    }
    /* The coordinator forgets the disk at our word: no power cut may bring it back. */
    if (fsync(folders.own) != 0) {
        return missing("the disk's folder", ret_refusal);
    }
    (void)unlinkat(folders.all, folders.name, AT_REMOVEDIR);
    return STATUS_OK;
}
