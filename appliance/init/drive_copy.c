#include "appliance/init/drive_copy.h"

#include "lib/base/descriptor.h"

/* The last MiB before the volume ends with the partition table's backup. */
enum { BACKUP_TABLE_OFFSET = DRIVE_VOLUME_OFFSET - DRIVE_MIB };

/* With `from` as -1, this writes zeroes. */
static enum status area_copy(int from, int to, off_t offset, off_t size)
{
    OWN(bytes) struct bytes buffer = {0};

    TRY(bytes_new(DRIVE_MIB, &buffer));
    for (off_t at = offset; at < offset + size; at += DRIVE_MIB) {
        if ((from >= 0 && pread(from, buffer.data, DRIVE_MIB, at) != DRIVE_MIB) ||
            pwrite(to, buffer.data, DRIVE_MIB, at) != DRIVE_MIB) {
            return STATUS_IO;
        }
    }
    return fdatasync(to) == 0 ? STATUS_OK : STATUS_IO;
}

static enum status tables_copy(int from, int to)
{
    TRY(area_copy(from, to, BACKUP_TABLE_OFFSET, DRIVE_MIB));
    return area_copy(from, to, 0, DRIVE_MIB);
}

enum status drive_release(int drive)
{
    TRY(tables_copy(-1, drive));
    /* The mark goes last. A drive with a label, but without a mark, would look like a stranger's.
     */
    for (unsigned record = DRIVE_RECORD_COUNT; record-- > 0;) {
        TRY(drive_record_write(drive, (enum drive_record)record, (struct view){0}));
    }
    return STATUS_OK;
}

static enum status head_copy(int from, int to, struct view mark)
{
    TRY(drive_release(to));
    /* A used drive can have the backup of its former table at its end. */
    TRY(area_copy(-1, to, lseek(to, 0, SEEK_END) - DRIVE_MIB, DRIVE_MIB));
    TRY(area_copy(from, to, DRIVE_SLOTS_OFFSET, (off_t)DRIVE_SLOT_COUNT * DRIVE_SLOT_SIZE));
    TRY(drive_record_write(to, DRIVE_RECORD_SLOTS, mark));
    for (enum drive_record record = DRIVE_RECORD_SLOTS + 1; record < DRIVE_RECORD_COUNT; record++) {
        OWN(bytes) struct bytes content = {0};
        const enum status status = drive_record_read(from, record, &content);

        TRY(status == STATUS_NOT_FOUND ? STATUS_OK : status);
        TRY(drive_record_write(to, record, bytes_view(&content)));
    }
    return tables_copy(from, to);
}

int drive_copy_start(int from, int to, struct view mark)
{
    int ends[2];
    pid_t child;

    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        return -1;
    }
    child = fork();
    if (child == 0) {
        const uint8_t status = (uint8_t)head_copy(from, to, mark);

        _exit(write(ends[1], &status, 1) == 1 ? 0 : 1);
    }
    fd_close(&ends[1]);
    if (child < 0) {
        fd_close(&ends[0]);
    }
    return ends[0];
}

enum status drive_copy_poll(int *copy)
{
    uint8_t status = STATUS_IO;

    if (read(*copy, &status, 1) < 0 && errno == EAGAIN) {
        return STATUS_BUSY;
    }
    fd_close(copy);
    return (enum status)status;
}
