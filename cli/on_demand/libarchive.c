#define ON_DEMAND_LIBRARY "libarchive.so.13"

#include "cli/on_demand/on_demand.h"

#include "lib/base/format.h"

#include <archive.h>
#include <archive_entry.h>

FORWARD(struct archive *, archive_read_new, (void), ())
FORWARD(int, archive_read_support_filter_bzip2, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_filter_gzip, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_filter_lz4, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_filter_lzma, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_filter_xz, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_filter_zstd, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_format_ar, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_format_raw, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_format_tar, (struct archive * archive), (archive))
FORWARD(int, archive_read_support_format_zip, (struct archive * archive), (archive))
FORWARD(int, archive_read_append_filter, (struct archive * archive, int code), (archive, code))
FORWARD(int, archive_read_append_filter_program, (struct archive * archive, const char *command),
        (archive, command))
FORWARD(int, archive_read_open,
        (struct archive * archive, void *data, archive_open_callback *on_open,
         archive_read_callback *on_read, archive_close_callback *on_close),
        (archive, data, on_open, on_read, on_close))
FORWARD(int, archive_read_open_memory, (struct archive * archive, const void *data, size_t size),
        (archive, data, size))
FORWARD(int, archive_read_open_fd, (struct archive * archive, int fd, size_t block_size),
        (archive, fd, block_size))
FORWARD(int, archive_read_next_header, (struct archive * archive, struct archive_entry **ret_entry),
        (archive, ret_entry))
FORWARD(la_ssize_t, archive_read_data, (struct archive * archive, void *data, size_t size),
        (archive, data, size))
FORWARD(int, archive_read_data_block,
        (struct archive * archive, const void **ret_data, size_t *ret_size, la_int64_t *ret_offset),
        (archive, ret_data, ret_size, ret_offset))
FORWARD(int, archive_read_free, (struct archive * archive), (archive))

FORWARD(struct archive *, archive_write_new, (void), ())
FORWARD(int, archive_write_set_bytes_in_last_block, (struct archive * archive, int size),
        (archive, size))
FORWARD(int, archive_write_add_filter_gzip, (struct archive * archive), (archive))
FORWARD(int, archive_write_set_format_ustar, (struct archive * archive), (archive))
FORWARD(int, archive_write_open,
        (struct archive * archive, void *data, archive_open_callback *on_open,
         archive_write_callback *on_write, archive_close_callback *on_close),
        (archive, data, on_open, on_write, on_close))
FORWARD(int, archive_write_header, (struct archive * archive, struct archive_entry *entry),
        (archive, entry))
FORWARD(la_ssize_t, archive_write_data, (struct archive * archive, const void *data, size_t size),
        (archive, data, size))
FORWARD(int, archive_write_close, (struct archive * archive), (archive))
FORWARD(int, archive_write_free, (struct archive * archive), (archive))

FORWARD(la_int64_t, archive_filter_bytes, (struct archive * archive, int index), (archive, index))
FORWARD(int, archive_filter_code, (struct archive * archive, int index), (archive, index))
FORWARD(const char *, archive_error_string, (struct archive * archive), (archive))

FORWARD(struct archive_entry *, archive_entry_new, (void), ())
FORWARD_VOID(archive_entry_free, (struct archive_entry * entry), (entry))
FORWARD(mode_t, archive_entry_filetype, (struct archive_entry * entry), (entry))
FORWARD(const char *, archive_entry_hardlink, (struct archive_entry * entry), (entry))
FORWARD(const char *, archive_entry_hardlink_utf8, (struct archive_entry * entry), (entry))
FORWARD(const char *, archive_entry_pathname, (struct archive_entry * entry), (entry))
FORWARD(const char *, archive_entry_pathname_utf8, (struct archive_entry * entry), (entry))
FORWARD(la_int64_t, archive_entry_size, (struct archive_entry * entry), (entry))
FORWARD_VOID(archive_entry_set_mode, (struct archive_entry * entry, mode_t mode), (entry, mode))
FORWARD_VOID(archive_entry_set_mtime,
             (struct archive_entry * entry, time_t seconds, long nanoseconds),
             (entry, seconds, nanoseconds))
FORWARD_VOID(archive_entry_set_pathname, (struct archive_entry * entry, const char *path),
             (entry, path))
FORWARD_VOID(archive_entry_set_size, (struct archive_entry * entry, la_int64_t size), (entry, size))

void archive_set_error(struct archive *archive, int error, const char *format, ...)
{
    char text[256];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    ON_DEMAND(archive_set_error)(archive, error, "%s", text);
}
