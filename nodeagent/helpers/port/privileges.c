#include "nodeagent/helpers/port/privileges.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/if_tun.h>
#include <seccomp.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Not sendto or sendmsg, with which a packet socket would reach other devices than its tap. */
static const int calls_of_both[] = {
    SCMP_SYS(read),  SCMP_SYS(write),       SCMP_SYS(recvmsg),       SCMP_SYS(getsockname),
    SCMP_SYS(poll),  SCMP_SYS(ppoll),       SCMP_SYS(clock_gettime), SCMP_SYS(restart_syscall),
    SCMP_SYS(close), SCMP_SYS(sigaltstack), SCMP_SYS(exit_group),
};

static const int calls_of_server[] = {
    SCMP_SYS(bind),       SCMP_SYS(sendto),     SCMP_SYS(sendmsg),        SCMP_SYS(recvfrom),
    SCMP_SYS(setsockopt), SCMP_SYS(getsockopt), SCMP_SYS(select),         SCMP_SYS(pselect6),
    SCMP_SYS(brk),        SCMP_SYS(munmap),     SCMP_SYS(mremap),         SCMP_SYS(madvise),
    SCMP_SYS(futex),      SCMP_SYS(getpid),     SCMP_SYS(gettid),         SCMP_SYS(getrandom),
    SCMP_SYS(time),       SCMP_SYS(sysinfo),    SCMP_SYS(rt_sigprocmask), SCMP_SYS(rt_sigreturn),
};

enum status privileges_drop(uid_t uid, enum privileges kept, pid_t parent)
{
    const uint32_t mask =
        kept == PRIVILEGES_OF_SERVER ? CAP_TO_MASK(CAP_NET_ADMIN) | CAP_TO_MASK(CAP_NET_RAW) : 0;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {{mask, mask, 0}};

    /* It never starts a program, so the bounding set can be empty. */
    for (unsigned long capability = 0; prctl(PR_CAPBSET_READ, capability, 0, 0, 0) >= 0;
         capability++) {
        if (prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) != 0) {
            return STATUS_DENIED;
        }
    }
    /* A change of user clears the signal, so that comes last. */
    if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0 || setgroups(0, NULL) != 0 ||
        setresgid(uid, uid, uid) != 0 || setresuid(uid, uid, uid) != 0 ||
        syscall(SYS_capset, &header, data) != 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 ||
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0) {
        return STATUS_DENIED;
    }
    errno = ESRCH;
    return getppid() == parent ? STATUS_OK : STATUS_CLOSED;
}

static bool calls_allow(scmp_filter_ctx filter, const int *calls, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (seccomp_rule_add(filter, SCMP_ACT_ALLOW, calls[i], 0) != 0) {
            return false;
        }
    }
    return true;
}

static bool call_allow_if(scmp_filter_ctx filter, int call, struct scmp_arg_cmp condition)
{
    return seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, call, 1, &condition) == 0;
}

/* A filter sees no path, but files are opened only in the way in which /dev/net/tun is. */
static bool server_calls_allow(scmp_filter_ctx filter)
{
    return calls_allow(filter, calls_of_server, ARRAY_SIZE(calls_of_server)) &&
           call_allow_if(filter, SCMP_SYS(mmap), SCMP_A2(SCMP_CMP_MASKED_EQ, PROT_EXEC, 0)) &&
           call_allow_if(filter, SCMP_SYS(socket), SCMP_A0(SCMP_CMP_EQ, AF_NETLINK, 0)) &&
           call_allow_if(filter, SCMP_SYS(socket), SCMP_A0(SCMP_CMP_EQ, AF_PACKET, 0)) &&
           call_allow_if(filter, SCMP_SYS(ioctl), SCMP_A1(SCMP_CMP_EQ, TUNSETIFF, 0)) &&
           call_allow_if(filter, SCMP_SYS(openat),
                         SCMP_A2(SCMP_CMP_EQ, O_RDWR | O_NONBLOCK | O_CLOEXEC, 0));
}

enum status privileges_filter_calls(enum privileges kept)
{
    const bool is_server = kept == PRIVILEGES_OF_SERVER;
    scmp_filter_ctx filter =
        seccomp_init(is_server ? SCMP_ACT_ERRNO(EPERM) : SCMP_ACT_KILL_PROCESS);
    const bool is_loaded = filter &&
                           calls_allow(filter, calls_of_both, ARRAY_SIZE(calls_of_both)) &&
                           (!is_server || server_calls_allow(filter)) && seccomp_load(filter) == 0;

    /* To free memory may take a call that the responder does not have. */
    if (is_server) {
        seccomp_release(filter);
    }
    return is_loaded ? STATUS_OK : STATUS_IO;
}
