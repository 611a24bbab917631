#include "nodeagent/disk/disk_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <seccomp.h>
#include <stdbool.h>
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
    SCMP_SYS(lseek), SCMP_SYS(fstat),
};
/* clang-format on */

#define ALL_BITS UINT64_MAX

/* Allowed where one argument, masked, has a value. */
static const struct {
    int call;
    unsigned argument;
    uint64_t mask, value;
} limited_calls[] = {
    {SCMP_SYS(mmap), 2, PROT_EXEC, 0},
    {SCMP_SYS(mprotect), 2, PROT_EXEC, 0},
    {SCMP_SYS(fcntl), 1, ALL_BITS, F_SETFL},
    {SCMP_SYS(write), 0, ALL_BITS, STDERR_FILENO},
};

enum status disk_filter_enter(void)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
    bool is_good = filter != NULL;

    for (size_t i = 0; is_good && i < ARRAY_SIZE(allowed_calls); i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_ALLOW, allowed_calls[i], 0) == 0;
    }
    for (size_t i = 0; is_good && i < ARRAY_SIZE(limited_calls); i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_ALLOW, limited_calls[i].call, 1,
                                   SCMP_CMP(limited_calls[i].argument, SCMP_CMP_MASKED_EQ,
                                            limited_calls[i].mask, limited_calls[i].value)) == 0;
    }
    is_good = is_good && seccomp_load(filter) == 0;
    seccomp_release(filter);
    return is_good ? STATUS_OK : STATUS_IO;
}
