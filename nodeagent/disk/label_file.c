#include "nodeagent/disk/label_file.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_keys.h"

#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LABEL "label"
#define NEW_LABEL "label.new"
#define NEW_KEYS DISK_KEYS_FILE ".new"

/* -1: it cannot be opened. */
static int directory_open(const struct disk_place *place)
{
    OWN(fd) int all = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return all < 0 ? -1
                   : openat(all, hex_digest(&place->disk).text,
                            O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* An agent of an earlier release erases a disk and leaves its label behind. */
static bool has_files(int directory)
{
    return faccessat(directory, "0.log", F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool replace(int directory, const char *name, const char *unfinished, struct view head,
                    struct view body)
{
    OWN(fd) int fd = -1;

    (void)unlinkat(directory, unfinished, 0);
    fd = openat(directory, unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && fd_write_all(fd, head) && fd_write_all(fd, body) && fsync(fd) == 0 &&
           renameat(directory, unfinished, directory, name) == 0 && fsync(directory) == 0;
}

static enum status file_write(const struct disk_place *place, const char *name,
                              const char *unfinished, struct view head, struct view body)
{
    OWN(fd) int directory = directory_open(place);
    bool is_written;

    if (directory < 0 || !has_files(directory)) {
        return STATUS_NOT_FOUND;
    }
    is_written = replace(directory, name, unfinished, head, body);
    /* Another thread may have erased the disk meanwhile. */
    if (!has_files(directory) && errno == ENOENT) {
        label_file_remove(place);
        return STATUS_NOT_FOUND;
    }
    return is_written ? STATUS_OK : STATUS_IO;
}

enum status label_file_write(const struct disk_place *place, uint64_t generation, struct view label)
{
    const uint64_t head = htobe64(generation);

    ASSERT(label.size > 0 && label.size <= LABEL_SIZE_MAX);
    return file_write(place, LABEL, NEW_LABEL, (struct view){(const uint8_t *)&head, sizeof head},
                      label);
}

enum status label_file_write_keys(const struct disk_place *place, struct view keys)
{
    return file_write(place, DISK_KEYS_FILE, NEW_KEYS, (struct view){0}, keys);
}

void label_file_remove(const struct disk_place *place)
{
    static const char *const names[] = {NEW_LABEL, LABEL, NEW_KEYS, DISK_KEYS_FILE};
    OWN(fd) int directory = directory_open(place);
    OWN(fd) int all = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (directory < 0 || all < 0) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        (void)unlinkat(directory, names[i], 0);
    }
    (void)unlinkat(all, hex_digest(&place->disk).text, AT_REMOVEDIR);
}

static bool label_read(int directory, struct stored_label *stored)
{
    OWN(fd) int fd = fd_open_regular(directory, LABEL, O_RDONLY | O_NOFOLLOW);
    uint64_t head;
    uint8_t content[sizeof head + LABEL_SIZE_MAX];
    struct stat info;
    const ssize_t size = fd >= 0 && fstat(fd, &info) == 0 ? read(fd, content, sizeof content) : 0;

    if (size <= (ssize_t)sizeof head || size != info.st_size) {
        return false;
    }
    memcpy(&head, content, sizeof head);
    stored->generation = be64toh(head);
    stored->written_s = info.st_mtime;
    return bytes_copy((struct view){content + sizeof head, (size_t)size - sizeof head},
                      &stored->label) == STATUS_OK;
}

void label_files_read(const char *directory,
                      void (*found)(void *argument, struct stored_label *stored), void *argument)
{
    DIR *all = opendir(directory);
    const struct dirent *entry;

    if (!all) {
        return;
    }
    while ((entry = readdir(all))) {
        struct stored_label stored = {.generation = 0};
        OWN(fd)
        int own =
            hex_decode(entry->d_name, stored.disk.bytes, sizeof stored.disk.bytes) == STATUS_OK
                ? openat(dirfd(all), entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
                : -1;

        if (own >= 0 && has_files(own) && label_read(own, &stored)) {
            found(argument, &stored);
            bytes_free(&stored.label);
        }
    }
    (void)closedir(all);
}
