#include "lib/appliance/drive.h"

#include "lib/base/sha256.h"

#include <unistd.h>

#define MAGIC "TCCPREC1"
enum { MAGIC_SIZE = sizeof MAGIC - 1, HEADER_SIZE = MAGIC_SIZE + 8 };

_Static_assert(DRIVE_RECORDS_OFFSET + DRIVE_RECORD_COUNT * 2 * DRIVE_COPY_SIZE <=
                   DRIVE_MIRROR_OFFSET,
               "the records end before the mirror's metadata");

static off_t copy_offset(enum drive_record record, unsigned copy)
{
    return DRIVE_RECORDS_OFFSET + ((off_t)record * 2 + copy) * DRIVE_COPY_SIZE;
}

/* Returns the size of the content. */
static size_t header_read(struct reader *reader, enum drive_record record)
{
    uint32_t size;

    reader_require(reader, view_equal(reader_view(reader, MAGIC_SIZE), view_string(MAGIC)));
    reader_require(reader, reader_u32(reader) == record);
    size = reader_u32(reader);
    reader_require(reader, size <= DRIVE_RECORD_SIZE_MAX);
    return reader->bad ? 0 : size;
}

enum status drive_copy_parse(struct view copy, enum drive_record record, struct view *ret_content)
{
    struct reader reader = reader_of(copy);
    const struct view content = reader_view(&reader, header_read(&reader, record));
    const struct view stored = reader_view(&reader, SHA256_SIZE);
    struct digest computed;

    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    computed = sha256((struct view){copy.data, copy.size - SHA256_SIZE});
    *ret_content = content;
    return view_equal(stored, digest_view(&computed)) ? STATUS_OK : STATUS_MALFORMED;
}

/* Returns STATUS_NOT_FOUND if this copy was never written. */
static enum status copy_read(int drive, enum drive_record record, unsigned copy,
                             struct bytes *ret_content)
{
    uint8_t header[HEADER_SIZE] = {0};
    struct reader reader = reader_of(VIEW_OF_ARRAY(header));
    OWN(bytes) struct bytes whole = {0};
    struct view content;

    if (pread(drive, header, sizeof header, copy_offset(record, copy)) < 0) {
        return STATUS_IO;
    }
    if (view_is_zero(VIEW_OF_ARRAY(header))) {
        return STATUS_NOT_FOUND;
    }
    TRY(bytes_new(HEADER_SIZE + header_read(&reader, record) + SHA256_SIZE, &whole));
    if (pread(drive, whole.data, whole.size, copy_offset(record, copy)) < 0) {
        return STATUS_IO;
    }
    TRY(drive_copy_parse(bytes_view(&whole), record, &content));
    return bytes_copy(content, ret_content);
}

enum status drive_record_read(int drive, enum drive_record record, struct bytes *ret_content)
{
    OWN(bytes) struct bytes content = {0};
    const enum status first = copy_read(drive, record, 0, &content);
    const enum status status = first == STATUS_OK ? first : copy_read(drive, record, 1, &content);

    /* A damaged first copy beside a blank second one is a first write that was cut short. A copy
     * that could not be read proves nothing. */
    if (status != STATUS_OK) {
        return first == STATUS_MALFORMED || first == STATUS_NOT_FOUND ? status : first;
    }
    if (content.size == 0) {
        return STATUS_NOT_FOUND;
    }
    *ret_content = TAKE(content);
    return STATUS_OK;
}

enum status drive_record_write(int drive, enum drive_record record, struct view content)
{
    OWN(writer) struct writer copy = writer_new(HEADER_SIZE + DRIVE_RECORD_SIZE_MAX + SHA256_SIZE);
    OWN(bytes) struct bytes old = {0};
    /* The copy that readers use now is overwritten last. */
    const unsigned first = copy_read(drive, record, 0, &old) == STATUS_OK ? 1 : 0;
    struct digest checksum;

    writer_view(&copy, view_string(MAGIC));
    writer_u32(&copy, record);
    writer_sized32(&copy, content);
    checksum = sha256((struct view){copy.data, copy.size});
    writer_view(&copy, digest_view(&checksum));
    TRY(copy.status);
    for (unsigned i = 0; i < 2; i++) {
        const off_t offset = copy_offset(record, first ^ i);

        if (pwrite(drive, copy.data, copy.size, offset) != (ssize_t)copy.size ||
            fdatasync(drive) != 0) {
            return STATUS_IO;
        }
    }
    return STATUS_OK;
}
