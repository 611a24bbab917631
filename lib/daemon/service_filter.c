#include "lib/daemon/service_filter.h"

#include "lib/base/bytes.h"
#include "lib/daemon/call_filter.h"

#include <linux/fsverity.h>
#include <linux/perf_event.h>
#include <linux/sockios.h>
#include <sched.h>
#include <seccomp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#define NAMESPACE_FLAGS                                                                            \
    (CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID |  \
     CLONE_NEWNET)

/* clang-format off */
static const int common_calls[] = {
    /* Memory and threads. */
    SCMP_SYS(brk), SCMP_SYS(mmap), SCMP_SYS(munmap), SCMP_SYS(mremap), SCMP_SYS(mprotect),
    SCMP_SYS(madvise), SCMP_SYS(mlock), SCMP_SYS(mlock2), SCMP_SYS(munlock), SCMP_SYS(mlockall),
    SCMP_SYS(futex), SCMP_SYS(set_robust_list), SCMP_SYS(rseq), SCMP_SYS(sched_yield),
    SCMP_SYS(sched_getaffinity), SCMP_SYS(getcpu),
    /* Children and signals. */
    SCMP_SYS(exit), SCMP_SYS(exit_group), SCMP_SYS(wait4), SCMP_SYS(waitid), SCMP_SYS(kill),
    SCMP_SYS(tgkill), SCMP_SYS(alarm), SCMP_SYS(setitimer), SCMP_SYS(rt_sigaction),
    SCMP_SYS(rt_sigprocmask), SCMP_SYS(rt_sigpending), SCMP_SYS(rt_sigreturn),
    SCMP_SYS(sigaltstack), SCMP_SYS(restart_syscall),
    /* Time, randomness, and facts about the process. */
    SCMP_SYS(clock_gettime), SCMP_SYS(clock_getres), SCMP_SYS(clock_nanosleep), SCMP_SYS(nanosleep),
    SCMP_SYS(gettimeofday), SCMP_SYS(time), SCMP_SYS(getrandom), SCMP_SYS(getpid),
    SCMP_SYS(getppid), SCMP_SYS(gettid), SCMP_SYS(getuid), SCMP_SYS(geteuid), SCMP_SYS(getgid),
    SCMP_SYS(getegid), SCMP_SYS(getcwd), SCMP_SYS(getrusage), SCMP_SYS(prlimit64), SCMP_SYS(uname),
    SCMP_SYS(sysinfo), SCMP_SYS(umask),
    /* Descriptors. */
    SCMP_SYS(read), SCMP_SYS(readv), SCMP_SYS(pread64), SCMP_SYS(preadv), SCMP_SYS(write),
    SCMP_SYS(writev), SCMP_SYS(pwrite64), SCMP_SYS(pwritev), SCMP_SYS(lseek), SCMP_SYS(close),
    SCMP_SYS(close_range), SCMP_SYS(dup), SCMP_SYS(dup2), SCMP_SYS(dup3), SCMP_SYS(fcntl),
    SCMP_SYS(pipe2), SCMP_SYS(eventfd2), SCMP_SYS(memfd_create), SCMP_SYS(poll), SCMP_SYS(ppoll),
    SCMP_SYS(epoll_create1), SCMP_SYS(epoll_ctl), SCMP_SYS(epoll_wait), SCMP_SYS(epoll_pwait),
    /* Files. */
    SCMP_SYS(openat), SCMP_SYS(access), SCMP_SYS(faccessat), SCMP_SYS(faccessat2), SCMP_SYS(fstat),
    SCMP_SYS(newfstatat), SCMP_SYS(statx), SCMP_SYS(statfs), SCMP_SYS(fstatfs),
    SCMP_SYS(getdents64), SCMP_SYS(readlink), SCMP_SYS(readlinkat), SCMP_SYS(mkdir),
    SCMP_SYS(mkdirat), SCMP_SYS(rmdir), SCMP_SYS(rename), SCMP_SYS(renameat), SCMP_SYS(renameat2),
    SCMP_SYS(link), SCMP_SYS(linkat), SCMP_SYS(symlink), SCMP_SYS(symlinkat), SCMP_SYS(unlink),
    SCMP_SYS(unlinkat), SCMP_SYS(chmod), SCMP_SYS(fchmod), SCMP_SYS(fchmodat), SCMP_SYS(utimensat),
    SCMP_SYS(ftruncate), SCMP_SYS(fallocate), SCMP_SYS(fadvise64), SCMP_SYS(fsync),
    SCMP_SYS(fdatasync), SCMP_SYS(sync_file_range), SCMP_SYS(copy_file_range), SCMP_SYS(sendfile),
    /* Sockets. */
    SCMP_SYS(bind), SCMP_SYS(listen), SCMP_SYS(accept4), SCMP_SYS(connect), SCMP_SYS(shutdown),
    SCMP_SYS(getsockname), SCMP_SYS(getpeername), SCMP_SYS(getsockopt), SCMP_SYS(setsockopt),
    SCMP_SYS(sendto), SCMP_SYS(sendmsg), SCMP_SYS(sendmmsg), SCMP_SYS(recvfrom), SCMP_SYS(recvmsg),
    SCMP_SYS(recvmmsg),
#ifdef __SANITIZE_ADDRESS__
    /* The sanitizers make their own calls, and trace the process to find leaks. */
    SCMP_SYS(ptrace), SCMP_SYS(prctl), SCMP_SYS(open), SCMP_SYS(stat), SCMP_SYS(getdents),
    SCMP_SYS(getrlimit), SCMP_SYS(setrlimit), SCMP_SYS(pipe),
#endif
};

/* libraft writes its log with asynchronous I/O. */
static const int member_calls[] = {
    SCMP_SYS(io_setup), SCMP_SYS(io_submit), SCMP_SYS(io_getevents), SCMP_SYS(io_destroy),
};

/* The agent starts tccp-fetch and tccp-rbd. */
static const int agent_calls[] = {
    SCMP_SYS(execve), SCMP_SYS(arch_prctl), SCMP_SYS(set_tid_address), SCMP_SYS(seccomp),
    SCMP_SYS(epoll_create), SCMP_SYS(timerfd_create), SCMP_SYS(timerfd_settime),
};
/* clang-format on */

/* clone3() is missing because a filter cannot see its flags. The C library falls back on clone().
 */
static const struct limited_call limited_calls[] = {
    {SCMP_SYS(clone), 0, NAMESPACE_FLAGS, 0},
    {SCMP_SYS(socket), 0, ALL_BITS, AF_UNIX},
    {SCMP_SYS(socket), 0, ALL_BITS, AF_INET},
    {SCMP_SYS(socket), 0, ALL_BITS, AF_INET6},
    {SCMP_SYS(socket), 0, ALL_BITS, AF_NETLINK}, /* The resolver lists the host's addresses. */
    {SCMP_SYS(socketpair), 0, ALL_BITS, AF_UNIX},
    {SCMP_SYS(prctl), 0, ALL_BITS, PR_SET_PDEATHSIG},
    {SCMP_SYS(prctl), 0, ALL_BITS, PR_SET_DUMPABLE},
    {SCMP_SYS(prctl), 0, ALL_BITS, PR_SET_NAME},
    {SCMP_SYS(prctl), 0, ALL_BITS, PR_SET_NO_NEW_PRIVS},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, FIONBIO},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, FIONREAD},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, FIOCLEX},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, SIOCOUTQ},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, SIOCGIFINDEX},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, SIOCGIFNAME},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, PERF_EVENT_IOC_ENABLE},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, PERF_EVENT_IOC_DISABLE},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, FS_IOC_ENABLE_VERITY},
    {SCMP_SYS(ioctl), 1, UINT32_MAX, FS_IOC_MEASURE_VERITY},
};

enum status service_filter_enter(enum filtered_service service)
{
    const bool is_member = service == FILTER_FOR_MEMBER;
    const size_t own_count = is_member ? ARRAY_SIZE(member_calls) : ARRAY_SIZE(agent_calls);
    int calls[ARRAY_SIZE(common_calls) + ARRAY_SIZE(member_calls) + ARRAY_SIZE(agent_calls)];

    memcpy(calls, common_calls, sizeof common_calls);
    memcpy(calls + ARRAY_SIZE(common_calls), is_member ? member_calls : agent_calls,
           own_count * sizeof *calls);
    return call_filter_enter(calls, ARRAY_SIZE(common_calls) + own_count, limited_calls,
                             ARRAY_SIZE(limited_calls));
}
