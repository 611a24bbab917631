#include "lib/client/image/image_unpack.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { READ_SIZE = 256 * 1024, HOLE_SIZE = 16 * 1024 };

/* libarchive's own reader of gzip does not compare the checksum: damage would be sealed. */
#define GUNZIP "sh -c \"exec gzip -d 2>/dev/null\""

/* The files that OVAs, Vagrant boxes, downloads and macOS's archivers put beside a disk. */
static const char *const description_patterns[] = {
    "*.ovf",  "*.mf",  "*.cert",  "*.nvram",  "*.vmx",       "*.vbox",    "*.xml", "*.json",
    "*.yaml", "*.yml", "*.txt",   "*.md",     "*.asc",       "*.sig",     "*.md5", "*.sha[0-9]*",
    "*SUMS",  "*sum",  "README*", "LICENSE*", "Vagrantfile", "vagrant_*", "._*",   ".DS_Store",
};

struct unpacking {
    struct archive *archive;
    int source_fd, target_fd;
    uint64_t source_size;
    const struct image_progress *progress;
    struct refusal *refusal;
};

/* An intact file that libarchive cannot read must not be called damaged. */
static enum status refuse_damaged(const struct unpacking *unpacking)
{
    static const char encrypted[] = "an encrypted archive: unpack it first (unzip, or 7z x)";
    static const char *const causes[][2] = {
        {"passphrase", encrypted},
        {"encrypted", encrypted},
        {"compression method",
         "an archive with an unusual compression, such as Deflate64: unpack it first (7z x)"},
        {"allocate", "too large to unpack in the memory that is free"},
        {"error reading", "unreadable: check the drive that holds it"},
    };
    const char *error = archive_error_string(unpacking->archive) ?: "";
    uint8_t head[16];
    const char *cause = pread(unpacking->source_fd, head, sizeof head, 0) == sizeof head
                            ? disk_zstd_obstacle(VIEW_OF_ARRAY(head))
                            : NULL;

    if (image_progress_is_cancelled(unpacking->progress)) {
        return STATUS_CLOSED;
    }
    for (size_t i = 0; !cause && i < ARRAY_SIZE(causes); i++) {
        cause = strcasestr(error, causes[i][0]) ? causes[i][1] : NULL;
    }
    return refuse(unpacking->refusal, REFUSAL_NO_DISK_IMAGE, "%s",
                  cause ?: "damaged or cut short, so that it cannot be unpacked: get it again");
}

static enum status refuse_unwritten(const struct unpacking *unpacking)
{
    return errno == ENOSPC || errno == EDQUOT || errno == EFBIG
               ? refuse(unpacking->refusal, REFUSAL_NO_ROOM, "unpacking it: %s", strerror(errno))
               : STATUS_IO;
}

static enum status size_check(const struct unpacking *unpacking, uint64_t size)
{
    return size <= UNPACKED_SIZE_MAX
               ? STATUS_OK
               : refuse(unpacking->refusal, REFUSAL_TOO_LARGE,
                        "it unpacks to more than %" PRIu64 " TiB", UNPACKED_SIZE_MAX >> 40);
}

static enum status block_write(const struct unpacking *unpacking, struct view block,
                               uint64_t offset)
{
    while (block.size > 0) {
        const struct view piece = {block.data, block.size < HOLE_SIZE ? block.size : HOLE_SIZE};
        const ssize_t written = view_is_zero(piece) ? (ssize_t)piece.size
                                                    : pwrite(unpacking->target_fd, piece.data,
                                                             piece.size, (off_t)offset);

        if (written <= 0) {
            return refuse_unwritten(unpacking);
        }
        block = (struct view){block.data + written, block.size - (size_t)written};
        offset += (uint64_t)written;
    }
    return STATUS_OK;
}

/* size: as far as the entry tells it; a sparse one may end with a hole. */
static enum status entry_write(const struct unpacking *unpacking, uint64_t size)
{
    const void *data;
    size_t count;
    la_int64_t offset;
    int result;

    TRY(size_check(unpacking, size));
    while ((result = archive_read_data_block(unpacking->archive, &data, &count, &offset)) ==
           ARCHIVE_OK) {
        if ((uint64_t)offset + count > size) {
            size = (uint64_t)offset + count;
        }
        TRY(image_progress_is_cancelled(unpacking->progress) ? STATUS_CLOSED
                                                             : size_check(unpacking, size));
        TRY(block_write(unpacking, (struct view){data, count}, (uint64_t)offset));
        image_progress_tell(unpacking->progress, (uint64_t)lseek(unpacking->source_fd, 0, SEEK_CUR),
                            unpacking->source_size);
    }
    if (result != ARCHIVE_EOF) {
        return refuse_damaged(unpacking);
    }
    return ftruncate(unpacking->target_fd, (off_t)size) == 0 ? STATUS_OK
                                                             : refuse_unwritten(unpacking);
}

static bool entry_may_be_disk(struct archive_entry *entry, const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(description_patterns); i++) {
        if (fnmatch(description_patterns[i], name, FNM_CASEFOLD) == 0) {
            return false;
        }
    }
    return archive_entry_filetype(entry) == AE_IFREG && !archive_entry_hardlink(entry);
}

/* No name in the archive is ever a path here. ret_name: NULL where the entry has none. */
static enum status entries_read(const struct unpacking *unpacking, char *ret_name)
{
    struct archive_entry *entry;
    unsigned count = 0;
    int result;

    while ((result = archive_read_next_header(unpacking->archive, &entry)) == ARCHIVE_OK ||
           result == ARCHIVE_WARN) {
        const char *name = basename(archive_entry_pathname(entry) ?: "");

        if (!entry_may_be_disk(entry, name)) {
            continue;
        }
        if (++count > 1) {
            return refuse(unpacking->refusal, REFUSAL_NO_DISK_IMAGE,
                          "an archive of several files: extract the disk first");
        }
        if (ret_name) {
            /* Only the suffixes count, as in ".vmdk.gz". */
            (void)snprintf(ret_name, UNPACKED_NAME_SIZE, "%s", strchr(name, '.') ?: "");
        }
        TRY(entry_write(unpacking, (uint64_t)archive_entry_size(entry)));
    }
    if (result != ARCHIVE_EOF) {
        return refuse_damaged(unpacking);
    }
    return count == 1
               ? STATUS_OK
               : refuse(unpacking->refusal, REFUSAL_NO_DISK_IMAGE, "an archive without a disk");
}

/* Exactly this packing: left to itself, libarchive would go on guessing at what is inside. */
static int packing_set(struct archive *archive, enum disk_packing packing)
{
    switch (packing) {
    case DISK_GZIP:
        return archive_read_append_filter_program(archive, GUNZIP);
    case DISK_XZ:
        return archive_read_append_filter(archive, ARCHIVE_FILTER_XZ);
    case DISK_BZIP2:
        return archive_read_append_filter(archive, ARCHIVE_FILTER_BZIP2);
    case DISK_ZSTD:
        return archive_read_append_filter(archive, ARCHIVE_FILTER_ZSTD);
    case DISK_LZ4:
        return archive_read_append_filter(archive, ARCHIVE_FILTER_LZ4);
    case DISK_ZIP:
        return archive_read_support_format_zip(archive);
    case DISK_TAR:
        return archive_read_support_format_tar(archive);
    case DISK_UNPACKED:
        break;
    }
    return ARCHIVE_FATAL;
}

enum status image_extract(int source_fd, enum disk_packing packing, int target_fd,
                          const struct image_progress *progress, char name[UNPACKED_NAME_SIZE],
                          struct refusal *ret_refusal)
{
    const struct unpacking unpacking = {
        .archive = archive_read_new(),
        .source_fd = source_fd,
        .target_fd = target_fd,
        .source_size = (uint64_t)lseek(source_fd, 0, SEEK_END),
        .progress = progress,
        .refusal = ret_refusal,
    };
    const bool is_archive = disk_packing_is_archive(packing);
    char *ending = strrchr(name, '.');
    enum status status;

    if (!unpacking.archive) {
        return STATUS_NO_MEMORY;
    }
    if (ending) {
        *ending = '\0';
    }
    if (lseek(source_fd, 0, SEEK_SET) != 0 ||
        packing_set(unpacking.archive, packing) < ARCHIVE_WARN ||
        (!is_archive && archive_read_support_format_raw(unpacking.archive) != ARCHIVE_OK) ||
        archive_read_open_fd(unpacking.archive, source_fd, READ_SIZE) != ARCHIVE_OK) {
        status = refuse_damaged(&unpacking);
    } else {
        status = entries_read(&unpacking, is_archive ? name : NULL);
    }
    (void)archive_read_free(unpacking.archive);
    return status;
}
