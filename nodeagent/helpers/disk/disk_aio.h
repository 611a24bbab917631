/* The kernel's asynchronous I/O, as the drive of a disk_queue. */
#ifndef TCCP_NODEAGENT_DISK_AIO_H
#define TCCP_NODEAGENT_DISK_AIO_H

#include "nodeagent/helpers/disk/disk_drive.h"

enum { DISK_AIO_RING_SIZE = 4 << 20 };

/* The descriptors stay the caller's. STATUS_UNSUPPORTED: the kernel has no asynchronous I/O, or
 * none left. */
WARN_UNUSED enum status disk_aio_new(const int fds[STORE_FILE_COUNT], struct disk_drive *ret_drive);

#endif
