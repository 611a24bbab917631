#include "lib/tpm/ima_log_file.h"

#include "lib/attest/ima.h"
#include "lib/base/descriptor.h"

#include <fcntl.h>

enum status log_open(const char *path, int *ret_fd)
{
    /* A pipe in its place would keep the TPM's thread for ever. */
    *ret_fd = fd_open_regular(AT_FDCWD, path, O_RDONLY);
    return *ret_fd >= 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

void ima_log_file_init(struct ima_log_file *file)
{
    *file = (struct ima_log_file){.fd = -1};
}

void ima_log_file_free(struct ima_log_file *file)
{
    fd_close(&file->fd);
    bytes_free(&file->tail);
    ima_log_file_init(file);
}

/* Passes over so many entries. */
static enum status entries_skip(struct reader *reader, uint64_t count, struct digest *pcr10)
{
    for (uint64_t i = 0; i < count; i++) {
        if (reader->left == 0) {
            return STATUS_CONFLICT;
        }
        TRY(ima_entry_extend(reader, pcr10));
    }
    return STATUS_OK;
}

/* Of entries that begin after `count`, keeps the last. */
static enum status tail_keep(struct ima_log_file *file, struct reader reader, uint64_t count,
                             struct digest pcr10)
{
    struct bytes tail;

    while (reader.left > IMA_TAIL_SIZE_MAX) {
        TRY(ima_entry_extend(&reader, &pcr10));
        count++;
    }
    TRY(bytes_copy(reader_rest(&reader), &tail));
    bytes_free(&file->tail);
    file->tail = tail;
    file->count = count;
    file->pcr10 = pcr10;
    return STATUS_OK;
}

static enum status file_read(struct ima_log_file *file, uint64_t known, struct bytes *ret_entries,
                             struct digest *ret_pcr10)
{
    OWN(writer) struct writer writer = writer_new(IMA_LOG_SIZE_MAX);
    OWN(bytes) struct bytes log = {0};
    struct digest pcr10 = file->pcr10;
    struct reader reader, rest;

    writer_view(&writer, bytes_view(&file->tail));
    TRY(fd_read_rest(file->fd, &writer));
    TRY(writer_take(&writer, &log));
    reader = reader_of(bytes_view(&log));
    TRY(entries_skip(&reader, known - file->count, &pcr10));
    rest = reader;
    TRY(bytes_copy(reader_rest(&rest), ret_entries));
    *ret_pcr10 = pcr10;
    if (tail_keep(file, reader, known, pcr10) != STATUS_OK) {
        ima_log_file_free(file); /* It is read from its beginning the next time. */
    }
    return STATUS_OK;
}

enum status ima_log_file_read(struct ima_log_file *file, const char *path, uint64_t known,
                              struct bytes *ret_entries, struct digest *ret_pcr10)
{
    enum status status;

    if (known < file->count) {
        ima_log_file_free(file);
    }
    if (file->fd < 0) {
        TRY(log_open(path, &file->fd));
    }
    status = file_read(file, known, ret_entries, ret_pcr10);
    if (status != STATUS_OK) {
        ima_log_file_free(file);
    }
    return status;
}
