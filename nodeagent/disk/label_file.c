#include "nodeagent/disk/label_file.h"

#include "lib/base/text.h"

#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LABEL "label"
#define NEW_LABEL "label.new"

/* -1: it cannot be opened. */
static int directory_open(const struct disk_place *place)
{
    const int all = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int own;

    if (all < 0) {
        return -1;
    }
    own =
        openat(all, hex_digest(&place->disk).text, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    (void)close(all);
    return own;
}

/* An agent of an earlier release erases a disk and leaves its label behind. */
static bool has_files(int directory)
{
    return faccessat(directory, "0.log", F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool replace(int directory, uint64_t generation, struct view label)
{
    uint64_t head = htobe64(generation);
    uint8_t content[sizeof head + LABEL_SIZE_MAX];
    const size_t size = sizeof head + label.size;
    bool is_written;
    int fd;

    ASSERT(label.size > 0 && label.size <= LABEL_SIZE_MAX);
    memcpy(content, &head, sizeof head);
    memcpy(content + sizeof head, label.data, label.size);
    (void)unlinkat(directory, NEW_LABEL, 0);
    fd = openat(directory, NEW_LABEL, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    is_written = write(fd, content, size) == (ssize_t)size && fsync(fd) == 0;
    (void)close(fd);
    return is_written && renameat(directory, NEW_LABEL, directory, LABEL) == 0 &&
           fsync(directory) == 0;
}

enum status label_file_write(const struct disk_place *place, uint64_t generation, struct view label)
{
    const int directory = directory_open(place);
    enum status status = STATUS_NOT_FOUND;

    if (directory < 0) {
        return status;
    }
    if (has_files(directory)) {
        status = replace(directory, generation, label) ? STATUS_OK : STATUS_IO;
    }
    (void)close(directory);
    return status;
}

void label_file_remove(const struct disk_place *place)
{
    const int directory = directory_open(place);

    if (directory >= 0) {
        (void)unlinkat(directory, NEW_LABEL, 0);
        (void)unlinkat(directory, LABEL, 0);
        (void)close(directory);
    }
}

static bool label_read(int directory, struct stored_label *stored)
{
    /* O_NONBLOCK keeps a pipe of that name from holding up the thread. */
    const int fd =
        openat(directory, LABEL, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    uint64_t head;
    uint8_t content[sizeof head + LABEL_SIZE_MAX];
    struct stat info;
    ssize_t size;

    if (fd < 0) {
        return false;
    }
    size = fstat(fd, &info) == 0 && S_ISREG(info.st_mode) ? read(fd, content, sizeof content) : 0;
    (void)close(fd);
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
        const int own =
            hex_decode(entry->d_name, stored.disk.bytes, sizeof stored.disk.bytes) == STATUS_OK
                ? openat(dirfd(all), entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
                : -1;

        if (own < 0) {
            continue;
        }
        if (has_files(own) && label_read(own, &stored)) {
            found(argument, &stored);
            bytes_free(&stored.label);
        }
        (void)close(own);
    }
    (void)closedir(all);
}
