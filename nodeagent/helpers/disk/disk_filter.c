#include "nodeagent/helpers/disk/disk_filter.h"

#include "lib/daemon/call_filter.h"

#include <fcntl.h>
#include <seccomp.h>
#include <sys/mman.h>
#include <unistd.h>

/* clang-format off */
static const int allowed_calls[] = {
    /* memory, time, randomness, its end */
    SCMP_SYS(brk), SCMP_SYS(munmap), SCMP_SYS(mremap), SCMP_SYS(madvise), SCMP_SYS(futex),
    SCMP_SYS(clock_gettime), SCMP_SYS(getrandom), SCMP_SYS(getpid), SCMP_SYS(restart_syscall),
    SCMP_SYS(rt_sigreturn), SCMP_SYS(sigaltstack), SCMP_SYS(exit_group),
    /* its sockets */
    SCMP_SYS(poll), SCMP_SYS(ppoll), SCMP_SYS(recvfrom), SCMP_SYS(recvmsg), SCMP_SYS(sendto),
    SCMP_SYS(sendmsg),
    /* its files */
    SCMP_SYS(pread64), SCMP_SYS(pwrite64), SCMP_SYS(fdatasync), SCMP_SYS(close),
    SCMP_SYS(lseek), SCMP_SYS(fstat), SCMP_SYS(fstatfs), SCMP_SYS(ftruncate),
    SCMP_SYS(io_setup), SCMP_SYS(io_submit), SCMP_SYS(io_getevents), SCMP_SYS(io_destroy),
    SCMP_SYS(eventfd2), SCMP_SYS(read),
};
/* clang-format on */

static const struct limited_call limited_calls[] = {
    {SCMP_SYS(mmap), 2, PROT_EXEC, 0},
    {SCMP_SYS(mprotect), 2, PROT_EXEC, 0},
    {SCMP_SYS(fcntl), 1, ALL_BITS, F_SETFL},
    {SCMP_SYS(fallocate), 1, ALL_BITS, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE},
    {SCMP_SYS(fallocate), 1, ALL_BITS, FALLOC_FL_KEEP_SIZE},
    {SCMP_SYS(write), 0, ALL_BITS, STDERR_FILENO},
};

enum status disk_filter_enter(void)
{
    return call_filter_enter(allowed_calls, ARRAY_SIZE(allowed_calls), limited_calls,
                             ARRAY_SIZE(limited_calls));
}
