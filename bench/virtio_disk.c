#include "bench/virtio_disk.h"

#include "tests/support/base/test.h"

#include "lib/crypto/entropy.h"
#include "nodeagent/launcher/channel.h"

#include <linux/vhost_types.h>
#include <linux/virtio_blk.h>
#include <linux/virtio_config.h>
#include <linux/virtio_ring.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

enum { RING_SIZE = 64, PAGE = 4096, SECTOR_SIZE = 512, PATIENCE_MS = 120000 };
enum { DESCRIPTORS_PER_SLOT = 3 }; /* head, data, status */
/* Requests of vhost-user. */
enum {
    SET_FEATURES = 2,
    SET_OWNER = 3,
    SET_MEM_TABLE = 5,
    SET_VRING_NUM = 8,
    SET_VRING_ADDR = 9,
    SET_VRING_BASE = 10,
    SET_VRING_KICK = 12,
    SET_VRING_CALL = 13,
};

/* The guest's memory. Its addresses are ours. */
struct memory {
    uint8_t data[VIRTIO_DISK_DEPTH_MAX][VIRTIO_DISK_SIZE_MAX];
    uint8_t ring[2 * PAGE];
    struct virtio_blk_outhdr heads[VIRTIO_DISK_DEPTH_MAX];
    uint8_t statuses[VIRTIO_DISK_DEPTH_MAX];
};

struct virtio_disk {
    int fd, kick_fd, call_fd;
    struct memory *memory;
    struct vring ring;
    uint16_t seen; /* of the used ring */
};

static void tell(const struct virtio_disk *disk, uint32_t request, const void *data, uint32_t size,
                 int fd)
{
    uint32_t message[16] = {request, 1, size};

    memcpy(message + 3, data, size);
    assert_ok(channel_send(disk->fd, (struct view){(const uint8_t *)message, 12 + size}, &fd,
                           fd >= 0 ? 1 : 0));
}

static void introduce(const struct virtio_disk *disk, int memory_fd)
{
    const uint64_t features = UINT64_C(1) << VIRTIO_F_VERSION_1 | 1 << VIRTIO_BLK_F_FLUSH, zero = 0;
    const uint64_t at = (uintptr_t)disk->memory, table[] = {1, at, sizeof *disk->memory, at, 0};
    const struct vhost_vring_state size = {.num = RING_SIZE};
    const struct vhost_vring_addr places = {.desc_user_addr = (uintptr_t)disk->ring.desc,
                                            .used_user_addr = (uintptr_t)disk->ring.used,
                                            .avail_user_addr = (uintptr_t)disk->ring.avail};

    tell(disk, SET_OWNER, &zero, 0, -1);
    tell(disk, SET_FEATURES, &features, sizeof features, -1);
    tell(disk, SET_MEM_TABLE, table, sizeof table, memory_fd);
    tell(disk, SET_VRING_NUM, &size, sizeof size, -1);
    tell(disk, SET_VRING_BASE, &zero, sizeof zero, -1);
    tell(disk, SET_VRING_ADDR, &places, sizeof places, -1);
    tell(disk, SET_VRING_CALL, &zero, sizeof zero, disk->call_fd);
    tell(disk, SET_VRING_KICK, &zero, sizeof zero, disk->kick_fd);
}

struct virtio_disk *virtio_disk_open(int fd)
{
    struct virtio_disk *disk = calloc(1, sizeof *disk);
    const int memory_fd = memfd_create("guest", MFD_CLOEXEC);

    assert_non_null(disk);
    assert_int_equal(ftruncate(memory_fd, sizeof *disk->memory), 0);
    disk->memory =
        mmap(NULL, sizeof *disk->memory, PROT_READ | PROT_WRITE, MAP_SHARED, memory_fd, 0);
    assert_true(disk->memory != MAP_FAILED);
    entropy_fill(disk->memory->data, sizeof disk->memory->data);
    vring_init(&disk->ring, RING_SIZE, disk->memory->ring, PAGE);
    disk->fd = fd;
    disk->kick_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    disk->call_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    introduce(disk, memory_fd);
    (void)close(memory_fd);
    return disk;
}

void virtio_disk_close(struct virtio_disk *disk)
{
    (void)close(disk->fd);
    (void)close(disk->kick_fd);
    (void)close(disk->call_fd);
    (void)munmap(disk->memory, sizeof *disk->memory);
    free(disk);
}

void virtio_disk_submit(struct virtio_disk *disk, unsigned slot, uint32_t type, uint64_t offset,
                        uint32_t size)
{
    struct memory *memory = disk->memory;
    const uint16_t first = (uint16_t)(slot * DESCRIPTORS_PER_SLOT), data = (uint16_t)(first + 1),
                   last = (uint16_t)(first + 2), index = disk->ring.avail->idx;

    memory->heads[slot] = (struct virtio_blk_outhdr){.type = type, .sector = offset / SECTOR_SIZE};
    disk->ring.desc[first] =
        (struct vring_desc){(uintptr_t)&memory->heads[slot], sizeof memory->heads[slot],
                            VRING_DESC_F_NEXT, size ? data : last};
    disk->ring.desc[data] = (struct vring_desc){
        (uintptr_t)memory->data[slot], size,
        type == VIRTIO_BLK_T_IN ? VRING_DESC_F_NEXT | VRING_DESC_F_WRITE : VRING_DESC_F_NEXT, last};
    disk->ring.desc[last] =
        (struct vring_desc){(uintptr_t)&memory->statuses[slot], 1, VRING_DESC_F_WRITE, 0};
    disk->ring.avail->ring[index % RING_SIZE] = first;
    __atomic_store_n(&disk->ring.avail->idx, (uint16_t)(index + 1), __ATOMIC_SEQ_CST);
    assert_int_equal(eventfd_write(disk->kick_fd, 1), 0);
}

unsigned virtio_disk_wait(struct virtio_disk *disk)
{
    struct pollfd call = {.fd = disk->call_fd, .events = POLLIN};
    eventfd_t count;
    unsigned slot;

    while (__atomic_load_n(&disk->ring.used->idx, __ATOMIC_SEQ_CST) == disk->seen) {
        assert_int_equal(poll(&call, 1, PATIENCE_MS), 1);
        (void)eventfd_read(disk->call_fd, &count);
    }
    slot = disk->ring.used->ring[disk->seen++ % RING_SIZE].id / DESCRIPTORS_PER_SLOT;
    assert_int_equal(disk->memory->statuses[slot], VIRTIO_BLK_S_OK);
    return slot;
}
