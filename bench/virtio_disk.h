/* A guest's driver of virtio-blk, without the guest: by vhost-user to QEMU's storage daemon. */
#ifndef TCCP_BENCH_VIRTIO_DISK_H
#define TCCP_BENCH_VIRTIO_DISK_H

#include <stdint.h>

enum { VIRTIO_DISK_DEPTH_MAX = 16, VIRTIO_DISK_SIZE_MAX = 1 << 20 };

struct virtio_disk;

/* Takes the socket. */
struct virtio_disk *virtio_disk_open(int fd);
void virtio_disk_close(struct virtio_disk *disk);

/* type: VIRTIO_BLK_T_...; slot: below VIRTIO_DISK_DEPTH_MAX, and not in use. */
void virtio_disk_submit(struct virtio_disk *disk, unsigned slot, uint32_t type, uint64_t offset,
                        uint32_t size);
/* The slot of the next request that ends. It must have succeeded. */
unsigned virtio_disk_wait(struct virtio_disk *disk);

#endif
