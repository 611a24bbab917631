#include "tcd/replication/raft_libc.h"

#include "lib/base/status.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    ARGUMENT_COUNT = 6,      /* of a system call, at most */
    PIECE_SIZE = 128 * 1024, /* a commit waits behind one at most */
    /* While a segment is made, one more is ready and the one in use has begun. */
    ROOM_MIN = SEGMENT_SIZE + SEGMENT_SIZE / 2,
};

typedef long (*syscall_function)(long number, ...);
typedef int (*fallocate_function)(int fd, off_t offset, off_t size);

/* libc's functions have no argument that could carry these. */
static _Atomic syscall_function libc_syscall;
static atomic_bool is_room_short;

/* Libraries may call before main() begins. */
static syscall_function syscall_find(void)
{
    syscall_function found = libc_syscall;

    if (!found) {
        *(void **)&found = dlsym(RTLD_NEXT, "syscall");
        ASSERT(found);
        libc_syscall = found;
    }
    return found;
}

static void *context_destroy(void *context)
{
    (void)syscall_find()(SYS_io_destroy, context);
    return NULL;
}

/* Like libc's, it takes six arguments from wherever they would be. */
__attribute__((no_sanitize_address)) long syscall(long number, ...)
{
    void *arguments[ARGUMENT_COUNT];
    pthread_t thread;
    va_list list;

    va_start(list, number);
    for (unsigned i = 0; i < ARGUMENT_COUNT; i++) {
        arguments[i] = va_arg(list, void *);
    }
    va_end(list);
    if (number == SYS_io_destroy &&
        pthread_create(&thread, NULL, context_destroy, arguments[0]) == 0) {
        (void)pthread_detach(thread);
        return 0;
    }
    return syscall_find()(number, arguments[0], arguments[1], arguments[2], arguments[3],
                          arguments[4], arguments[5]);
}

void raft_libc_set_room(size_t room)
{
    is_room_short = room < ROOM_MIN;
}

/* What fails here costs time only: the blocks are reserved, and read as zeros. */
static void zeros_write(int fd)
{
    static const uint8_t zeros[PIECE_SIZE];
    const unsigned to_disk = SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

    for (off_t at = 0; at < SEGMENT_SIZE && !is_room_short; at += PIECE_SIZE) {
        if (pwrite(fd, zeros, PIECE_SIZE, at) != PIECE_SIZE ||
            sync_file_range(fd, at, PIECE_SIZE, to_disk) != 0) {
            break;
        }
    }
    (void)fdatasync(fd);
    /* libraft writes past the cache, and could not start such a write without a thread. */
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

int posix_fallocate(int fd, off_t offset, off_t size)
{
    fallocate_function reserve;
    int error;

    *(void **)&reserve = dlsym(RTLD_NEXT, "posix_fallocate");
    ASSERT(reserve);
    error = reserve(fd, offset, size);
    /* A new file of another size is a snapshot, which is written at once. */
    if (error == 0 && offset == 0 && size == SEGMENT_SIZE) {
        zeros_write(fd);
    }
    return error;
}
