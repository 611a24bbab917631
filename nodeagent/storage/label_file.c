#include "nodeagent/storage/label_file.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_keys.h"
#include "nodeagent/storage/pool_disks.h"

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

static bool replace(int directory, const char *name, const char *unfinished, struct view body)
{
    OWN(fd) int fd = -1;

    (void)unlinkat(directory, unfinished, 0);
    fd = openat(directory, unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && fd_write_all(fd, body) && fsync(fd) == 0 &&
           renameat(directory, unfinished, directory, name) == 0 && fsync(directory) == 0;
}

static enum status file_write(const struct disk_place *place, const char *name,
                              const char *unfinished, struct view body)
{
    OWN(fd) int directory = directory_open(place);
    bool is_written;

    if (directory < 0 || !has_files(directory)) {
        return STATUS_NOT_FOUND;
    }
    is_written = replace(directory, name, unfinished, body);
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
    uint8_t file[LABEL_FILE_SIZE_MAX];
    const struct view content = {file, sizeof head + label.size};

    ASSERT(label.size > 0 && label.size <= LABEL_SIZE_MAX);
    memcpy(file, &head, sizeof head);
    memcpy(file + sizeof head, label.data, label.size);
    return place->pool ? pool_disk_put(place, POOL_LABEL_SUFFIX, content)
                       : file_write(place, LABEL, NEW_LABEL, content);
}

enum status label_file_write_keys(const struct disk_place *place, struct view keys)
{
    return place->pool ? pool_disk_put(place, POOL_KEYS_SUFFIX, keys)
                       : file_write(place, DISK_KEYS_FILE, NEW_KEYS, keys);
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

enum status label_file_parse(struct view file, struct stored_label *stored)
{
    struct reader reader = reader_of(file);

    stored->generation = reader_u64(&reader);
    return reader.bad || reader.left == 0 || reader.left > LABEL_SIZE_MAX
               ? STATUS_MALFORMED
               : bytes_copy(reader_rest(&reader), &stored->label);
}

static bool label_read(int directory, struct stored_label *stored)
{
    OWN(fd) int fd = fd_open_regular(directory, LABEL, O_RDONLY | O_NOFOLLOW);
    uint8_t content[LABEL_FILE_SIZE_MAX];
    struct stat info;
    const ssize_t size = fd >= 0 && fstat(fd, &info) == 0 ? read(fd, content, sizeof content) : 0;

    if (size <= 0 || size != info.st_size) {
        return false;
    }
    stored->written_s = info.st_mtime;
    return label_file_parse((struct view){content, (size_t)size}, stored) == STATUS_OK;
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
