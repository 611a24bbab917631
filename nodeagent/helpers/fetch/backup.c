#include "nodeagent/helpers/fetch/backup.h"

#include "lib/base/descriptor.h"
#include "lib/disk/store_changes.h"
#include "lib/disk/store_part.h"
#include "lib/protocol/disk/backup_layout.h"
#include "nodeagent/helpers/fetch/store_link.h"
#include "nodeagent/storage/disk_reader.h"

#include <stdlib.h>
#include <string.h>

enum { FIRST_FILE_FD = FETCH_BACKUP_CA_FD + 1 };

/* --put has only the first of these files, and reads it as a store's first. */
static enum status reader_open(struct disk_reader **ret_reader)
{
    const struct disk_handle handle = disk_handle_received(
        (const int[]){FIRST_FILE_FD, FIRST_FILE_FD + 1, FIRST_FILE_FD + 2, FIRST_FILE_FD + 3});

    return disk_reader_new(&handle, ret_reader);
}

/* --- the changes of a snapshot --- */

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

static enum status result_write(const struct parts_upload *upload)
{
    const int fd = upload->link->order->fd;

    return lseek(fd, 0, SEEK_SET) == 0 &&
                   fd_write_all(
                       fd, (struct view){(const uint8_t *)&upload->result, sizeof upload->result})
               ? STATUS_OK
               : STATUS_IO;
}

/* A part that is there already is not sent again, which is how an upload resumes. */
static enum status part_send(struct parts_upload *upload)
{
    const char *name = upload->link->order->name;
    const struct backup_name part = backup_part_name(upload->archive, upload->result.part_count);
    char path[sizeof(struct object_path) + sizeof part];
    struct object_source source;
    struct view bytes;
    bool was_sent;

    (void)snprintf(path, sizeof path, "%.*s%s", (int)(upload->archive - name), name, part.text);
    TRY(store_part_pack(&upload->part, &upload->files, part.text, upload->buffer, &bytes));
    source = object_source_of_view(&bytes);
    TRY(objects_put(upload->link->objects, path, &source, &was_sent, upload->refusal));
    sha256_update(&upload->checksums, store_part_checksum(bytes));
    upload->result.part_count++;
    upload->result.progress.done += bytes.size;
    return result_write(upload);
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
    return result_write(upload);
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
    struct parts_upload *upload;
    enum status status;

    TRY(reader_open(&reader));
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

static enum status input_read(void *argument, uint64_t offset, uint8_t *ret_data, size_t size)
{
    return disk_reader_read(argument, STORE_FILE_DATA, offset, ret_data, size);
}

static enum status input_send(struct store_link *link, struct refusal *ret_refusal)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    struct stat input;
    bool was_sent;

    TRY(reader_open(&reader));
    if (fstat(FIRST_FILE_FD, &input) != 0) {
        return STATUS_IO;
    }
    link->writes_progress = true;
    return objects_put(link->objects, link->order->name,
                       &(struct object_source){(uint64_t)input.st_size, input_read, reader},
                       &was_sent, ret_refusal);
}

static enum status backup_remove(struct store_link *link, struct refusal *ret_refusal)
{
    char manifest[sizeof(struct object_path) + OBJECT_NAME_SIZE];

    (void)snprintf(manifest, sizeof manifest, "%s/" BACKUP_MANIFEST_FILE, link->order->name);
    TRY(objects_remove(link->objects, manifest, ret_refusal));
    return objects_remove_directory(link->objects, link->order->name, ret_refusal);
}

static enum status mode_run(struct store_link *link, enum backup_mode mode, uint64_t number,
                            struct refusal *ret_refusal)
{
    uint64_t size;

    switch (mode) {
    case BACKUP_MODE_CHANGES:
        return changes_send(link, number, ret_refusal);
    case BACKUP_MODE_PUT:
        return input_send(link, ret_refusal);
    case BACKUP_MODE_HAS:
        TRY(objects_size(link->objects, link->order->name, &size, ret_refusal));
        return number == 0 || size == number ? STATUS_OK : STATUS_NOT_FOUND;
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
    struct store_link link = {
        .order = order, .title = "the destination", .ca = {ca, ca_size > 0 ? (size_t)ca_size : 0}};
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
