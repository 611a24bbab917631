#include "nodeagent/helpers/fetch/backup.h"

#include "lib/base/descriptor.h"
#include "lib/disk/store_changes.h"
#include "lib/disk/store_part.h"
#include "lib/protocol/disk/backup_layout.h"
#include "nodeagent/helpers/fetch/store_link.h"
#include "nodeagent/image/pack_call.h"
#include "nodeagent/storage/disk_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { FIRST_FILE_FD = FETCH_BACKUP_CA_FD + 1 };

static enum status result_write(const struct store_link *link, const struct fetch_backup *result)
{
    const int fd = link->order->fd;

    return lseek(fd, 0, SEEK_SET) == 0 &&
                   fd_write_all(fd, (struct view){(const uint8_t *)result, sizeof *result})
               ? STATUS_OK
               : STATUS_IO;
}

/* --- parts --- */

static enum status checksum_compare(void *argument, struct view data)
{
    struct reader *expected = argument;

    reader_require(expected, view_equal(reader_view(expected, data.size), data));
    return STATUS_OK;
}

/* A part that is there already is not sent again, which is how an upload resumes. Its size does not
 * prove that, because another node or other files may have made it, but its checksum does. */
static enum status part_store(struct store_link *link, struct view bytes,
                              struct fetch_backup *result, struct refusal *ret_refusal)
{
    char path[sizeof(struct object_path) + sizeof(struct backup_name)];
    const struct object_source source = object_source_of_view(&bytes);
    struct reader expected = reader_of(store_part_checksum(bytes));
    uint64_t size = 0;
    enum status status;

    (void)snprintf(path, sizeof path, "%s.%" PRIu32, link->order->name, result->part_count++);
    status = objects_size(link->objects, path, &size, ret_refusal);
    if (status == STATUS_OK && size == bytes.size) {
        status =
            objects_get_rest(link->objects, path, size - SHA256_SIZE,
                             &(struct object_sink){size, checksum_compare, &expected}, ret_refusal);
    }
    TRY(status == STATUS_NOT_FOUND ? STATUS_OK : status);
    if (!reader_done(&expected)) {
        TRY(objects_put(link->objects, path, &source, &(bool){false}, ret_refusal));
    }
    result->progress.done += bytes.size;
    return result_write(link, result);
}

/* The agent learns from the packer whether the last part has come. */
static enum status parts_send(struct store_link *link, struct refusal *ret_refusal)
{
    const uint8_t *slots =
        mmap(NULL, PACK_MEMORY_SIZE, PROT_READ, MAP_SHARED, FIRST_FILE_FD + 1, 0);
    struct fetch_backup result = {.part_count = 0};
    uint64_t size;

    while (recv(FIRST_FILE_FD, &size, sizeof size, 0) == sizeof size) {
        const size_t offset = (size_t)(result.part_count % PACK_SLOT_COUNT) * STORE_PART_SIZE_MAX;

        if (slots == MAP_FAILED || size < SHA256_SIZE || size > STORE_PART_SIZE_MAX) {
            return STATUS_MALFORMED;
        }
        TRY(part_store(link, (struct view){slots + offset, size}, &result, ret_refusal));
        (void)send(FIRST_FILE_FD, &size, sizeof size, 0);
    }
    return STATUS_OK;
}

/* --- the changes of a snapshot, for a coordinator that sends no keys --- */

struct parts_upload {
    struct store_link *link;
    struct refusal *refusal;
    const char *archive; /* the end of the order's name */
    struct store_files files;
    struct sha256 checksums;
    struct fetch_backup result;
    struct store_part part;
    uint8_t buffer[STORE_PART_SIZE_MAX];
};

static enum status part_send(struct parts_upload *upload)
{
    const struct backup_name part = backup_part_name(upload->archive, upload->result.part_count);
    struct view bytes;

    TRY(store_part_pack(&upload->part, &upload->files, part.text, upload->buffer, &bytes));
    sha256_update(&upload->checksums, store_part_checksum(bytes));
    return part_store(upload->link, bytes, &upload->result, upload->refusal);
}

static enum status on_block(void *argument, enum store_file file, uint64_t block)
{
    struct parts_upload *upload = argument;

    if (upload->part.count == STORE_PART_BLOCKS_MAX) {
        TRY(part_send(upload));
    }
    upload->part.places[upload->part.count++] = (struct store_place){file, block};
    return STATUS_OK;
}

static enum status changes_upload(struct parts_upload *upload, uint64_t since)
{
    struct store_reach reach;

    sha256_init(&upload->checksums);
    TRY(store_changes_find(&(struct store_changes){upload->files, since, on_block, upload},
                           &reach));
    TRY(part_send(upload));
    upload->result.digest = sha256_final(&upload->checksums);
    upload->result.next_since = reach.next_since;
    upload->result.sequence = reach.sequence;
    return result_write(upload->link, &upload->result);
}

/* A part's checksum covers only "TIME/DISK.N", so that the bucket can be copied elsewhere. */
static const char *archive_of(const char *name)
{
    const char *last = strrchr(name, '/');
    const char *before = last ? memrchr(name, '/', (size_t)(last - name)) : NULL;

    return before ? before + 1 : name;
}

static enum status changes_send(struct store_link *link, uint64_t since,
                                struct refusal *ret_refusal)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    int fds[DISK_BACKUP_FD_COUNT];
    struct parts_upload *upload;
    enum status status;

    for (int i = 0; i < DISK_BACKUP_FD_COUNT; i++) {
        fds[i] = FIRST_FILE_FD + i;
    }
    TRY(disk_reader_for_backup(fds, &reader));
    upload = calloc(1, sizeof *upload);
    if (!upload) {
        return STATUS_NO_MEMORY;
    }
    upload->link = link;
    upload->refusal = ret_refusal;
    upload->archive = archive_of(link->order->name);
    upload->files = (struct store_files){.read = disk_reader_read, .argument = reader};
    status = changes_upload(upload, since);
    free(upload);
    return status;
}

/* --- single objects --- */

static enum status input_read(UNUSED void *argument, uint64_t offset, uint8_t *ret_data,
                              size_t size)
{
    return pread(FIRST_FILE_FD, ret_data, size, (off_t)offset) == (ssize_t)size ? STATUS_OK
                                                                                : STATUS_IO;
}

static enum status input_send(struct store_link *link, struct refusal *ret_refusal)
{
    struct stat input;
    bool was_sent;

    if (fstat(FIRST_FILE_FD, &input) != 0) {
        return STATUS_IO;
    }
    link->writes_progress = true;
    return objects_put(link->objects, link->order->name,
                       &(struct object_source){(uint64_t)input.st_size, input_read, NULL},
                       &was_sent, ret_refusal);
}

static enum status output_append(void *argument, struct view data)
{
    const struct store_link *link = argument;

    return fd_write_all(link->order->fd, data) ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status backup_remove(struct store_link *link, struct refusal *ret_refusal)
{
    char manifest[sizeof(struct object_path) + OBJECT_NAME_SIZE];

    (void)snprintf(manifest, sizeof manifest, "%s/" BACKUP_MANIFEST_FILE, link->order->name);
    TRY(objects_remove(link->objects, manifest, ret_refusal));
    return objects_remove_directory(link->objects, link->order->name, ret_refusal);
}

/* --- checks --- */

static enum status size_add(void *argument, const struct object_entry *entry)
{
    *(uint64_t *)argument += entry->size;
    return STATUS_OK;
}

static enum status object_check(struct store_link *link, const char *path,
                                const struct fetch_expected *expected, struct refusal *ret_refusal)
{
    uint64_t size = 0;

    TRY(expected->is_directory
            ? objects_list(link->objects, path,
                           &(struct object_list){.visit = size_add, .argument = &size}, ret_refusal)
            : objects_size(link->objects, path, &size, ret_refusal));
    return expected->size == 0 || size == expected->size ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status objects_check(struct store_link *link, struct refusal *ret_refusal)
{
    struct fetch_backup result = {.found_count = 0};
    struct fetch_expected expected;

    while (pread(FIRST_FILE_FD, &expected, sizeof expected,
                 (off_t)(result.found_count * sizeof expected)) == sizeof expected) {
        char path[sizeof(struct object_path) + sizeof expected.name];

        (void)snprintf(path, sizeof path, "%s/%s", link->order->name, expected.name);
        TRY(object_check(link, path, &expected, ret_refusal));
        result.found_count++;
        TRY(result_write(link, &result));
    }
    return STATUS_OK;
}

static enum status mode_run(struct store_link *link, enum backup_mode mode, uint64_t number,
                            struct refusal *ret_refusal)
{
    switch (mode) {
    case BACKUP_MODE_CHANGES:
        return changes_send(link, number, ret_refusal);
    case BACKUP_MODE_PARTS:
        return parts_send(link, ret_refusal);
    case BACKUP_MODE_CHECK:
        return objects_check(link, ret_refusal);
    case BACKUP_MODE_PUT:
        return input_send(link, ret_refusal);
    case BACKUP_MODE_GET:
        return objects_get_rest(link->objects, link->order->name, 0,
                                &(struct object_sink){number, output_append, link}, ret_refusal);
    case BACKUP_MODE_HAS:
        return object_check(link, link->order->name, &(struct fetch_expected){.size = number},
                            ret_refusal);
    case BACKUP_MODE_REMOVE:
        return backup_remove(link, ret_refusal);
    case BACKUP_MODE_NONE:
        break;
    }
    return STATUS_UNSUPPORTED;
}

enum fetch_exit backup_run(const struct download_order *order, enum backup_mode mode,
                           uint64_t number, char ret_why[DOWNLOAD_WHY_SIZE])
{
    uint8_t ca[BACKUP_CA_SIZE_MAX];
    const ssize_t ca_size = pread(FETCH_BACKUP_CA_FD, ca, sizeof ca, 0);
    struct store_link link = {.order = order,
                              .title = "the destination",
                              .replaces = true,
                              .ca = {ca, ca_size > 0 ? (size_t)ca_size : 0}};
    struct refusal refusal = {0};
    enum status status = store_link_open(&link);
    enum fetch_exit result;

    if (status == STATUS_OK) {
        status = mode_run(&link, mode, number, &refusal);
    }
    result = store_link_finish(&link, status, &refusal, ret_why);
    if (status == STATUS_UNTRUSTED || status == STATUS_IO) {
        (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE, "the files on the node %s",
                       status == STATUS_IO ? "cannot be read" : "are damaged");
    }
    return status == STATUS_NOT_FOUND ? FETCH_OTHER_SIZE : result;
}
