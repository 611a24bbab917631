#include "nodeagent/helpers/monitor/monitor_filter.h"

#include "lib/daemon/call_filter.h"

#include <seccomp.h>
#include <sys/mman.h>

/* clang-format off */
static const int allowed_calls[] = {
    /* memory, time, its budget, its end */
    SCMP_SYS(brk), SCMP_SYS(munmap), SCMP_SYS(mremap), SCMP_SYS(madvise), SCMP_SYS(futex),
    SCMP_SYS(clock_gettime), SCMP_SYS(setitimer), SCMP_SYS(getpid), SCMP_SYS(restart_syscall),
    SCMP_SYS(rt_sigreturn), SCMP_SYS(sigaltstack), SCMP_SYS(exit_group),
    /* its socket, and the files that come over it, none of which can be written */
    SCMP_SYS(poll), SCMP_SYS(ppoll), SCMP_SYS(recvmsg), SCMP_SYS(sendmsg), SCMP_SYS(lseek),
    SCMP_SYS(pread64), SCMP_SYS(close),
};
/* clang-format on */

static const struct limited_call limited_calls[] = {
    {SCMP_SYS(mmap), 2, PROT_EXEC, 0},
    {SCMP_SYS(mprotect), 2, PROT_EXEC, 0},
};

enum status monitor_filter_enter(void)
{
    return call_filter_enter(allowed_calls, ARRAY_SIZE(allowed_calls), limited_calls,
                             ARRAY_SIZE(limited_calls));
}
