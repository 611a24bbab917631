#include "tcd/replication/raft_wrap.h"

#include "tcd/replication/raft_format.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

enum {
    PIECE_SIZE = 128 * 1024, /* a commit waits behind one at most */
    BLOCK_SIZE_MAX = 4096,
    /* While a segment is made, one more is ready and the one in use has begun. */
    ROOM_MIN = SEGMENT_SIZE + SEGMENT_SIZE / 2,
};

/* libraft's function has no argument that could carry it. */
static atomic_bool is_room_short;

static void *context_destroy(void *context)
{
    (void)raft_own_destroy((uintptr_t)context);
    return NULL;
}

int raft_wrap_destroy(aio_context_t context)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, context_destroy, (void *)(uintptr_t)context) != 0) {
        return raft_own_destroy(context);
    }
    (void)pthread_detach(thread);
    return 0;
}

void raft_wrap_set_room(size_t room)
{
    is_room_short = room < ROOM_MIN;
}

/* What fails here costs time only: the blocks are reserved, and read as zeros. */
static void zeros_write(int fd)
{
    static const _Alignas(BLOCK_SIZE_MAX) uint8_t zeros[PIECE_SIZE];
    const unsigned to_disk = SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    const int flags = fcntl(fd, F_GETFL);

    /* Past the cache, where the file system can: its pages would cost more than the write. */
    (void)fcntl(fd, F_SETFL, flags | O_DIRECT);
    for (off_t at = 0; at < SEGMENT_SIZE && !is_room_short; at += PIECE_SIZE) {
        if (pwrite(fd, zeros, PIECE_SIZE, at) != PIECE_SIZE ||
            sync_file_range(fd, at, PIECE_SIZE, to_disk) != 0) {
            break;
        }
    }
    (void)fcntl(fd, F_SETFL, flags);
    (void)fdatasync(fd);
    /* libraft writes past the cache, and could not start such a write without a thread. */
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

int raft_wrap_reserve(int fd, off_t offset, off_t size)
{
    int error = raft_own_reserve(fd, offset, size);

    /* A new file of another size is a snapshot, which is written at once. */
    if (error == 0 && offset == 0 && size == SEGMENT_SIZE) {
        zeros_write(fd);
    }
    return error;
}

unsigned raft_wrap_sum(const void *data, size_t size, unsigned sum)
{
    return raft_checksum(sum, (struct view){data, size});
}
