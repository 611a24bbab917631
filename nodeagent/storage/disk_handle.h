/* An open disk or snapshot. A handle that is all zero is closed. */
#ifndef TCCP_NODEAGENT_DISK_HANDLE_H
#define TCCP_NODEAGENT_DISK_HANDLE_H

#include "lib/disk/store.h"

enum disk_handle_kind {
    DISK_HANDLE_CLOSED,
    DISK_HANDLE_FILES, /* The descriptors are the files, in the order of enum store_file. */
    DISK_HANDLE_LINK,  /* They are a passed link to tccp-rbd (nodeagent/pool/pool_link.h). */
};

struct disk_handle {
    enum disk_handle_kind kind;
    int fds[STORE_FILE_COUNT]; /* This is the form in which helpers receive it. */
};

/* Its files are yet to be opened. */
#define DISK_HANDLE_OF_FILES ((struct disk_handle){DISK_HANDLE_FILES, {-1, -1, -1, -1}})

void disk_handle_close(struct disk_handle *handle);
DEFINE_OWN_VALUE(disk_handle, disk_handle_close)

/* Gives its descriptors to the caller, who passes them to a helper. */
void disk_handle_release(struct disk_handle *handle, int ret_fds[STORE_FILE_COUNT]);
/* In that helper, this recovers the handle. */
struct disk_handle disk_handle_received(const int fds[STORE_FILE_COUNT]);
/* About how many bytes of data it holds, or 0 if that is not known. */
uint64_t disk_handle_used_size(const struct disk_handle *handle);

/* Reads from one of its files. Zeroes follow the end of the file. */
WARN_UNUSED enum status disk_file_read(int fd, uint64_t offset, void *ret_data, size_t size);
bool disk_file_is_regular(int fd);

#endif
