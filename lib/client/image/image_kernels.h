/*
 * The kernels in a raw disk, found by GRUB's own readers of partitions, LVM and file systems
 * (grub-fstest): without root, and without a mount. The disk may be hostile, so that program runs
 * with limits, and what it prints is taken only where it is a plain name.
 */
#ifndef TCCP_CLIENT_IMAGE_KERNELS_H
#define TCCP_CLIENT_IMAGE_KERNELS_H

#include "lib/client/image/default_user.h"

enum { DISK_KERNEL_COUNT_MAX = 32, DISK_KERNEL_PATH_SIZE = 320 };

struct disk_kernels {
    size_t count;
    struct disk_kernel {
        char path[DISK_KERNEL_PATH_SIZE]; /* "(loop0,gpt1)/boot/vmlinuz-6.1.0-18-amd64" */
    } kernels[DISK_KERNEL_COUNT_MAX];     /* the newest first, by their names */
};

/* disk_fd: of a device, or of a file that has a name. STATUS_NOT_FOUND where there is no
 * grub-fstest, STATUS_CLOSED after an interruption, STATUS_IO where it fails. */
WARN_UNUSED enum status disk_kernels_find(const struct client_context *client, int disk_fd,
                                          struct disk_kernels *ret_kernels);
/* The architecture whose UEFI boot loader the disk has, as in "64-bit Arm". NULL if it has one for
 * x86-64, or none, or cannot be read. */
const char *disk_foreign_loader(const struct client_context *client, int disk_fd);
/* The default user of the disk's cloud-init. */
struct default_user disk_default_user(const struct client_context *client, int disk_fd);
/* The content of one of them; fails likewise. */
WARN_UNUSED enum status disk_kernel_read(const struct client_context *client, int disk_fd,
                                         const struct disk_kernel *kernel,
                                         struct bytes *ret_content);

#endif
