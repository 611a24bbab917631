#include "appliance/init/privilege.h"

#include "lib/appliance/init_link.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CAN(name) (UINT64_C(1) << CAP_##name)

/* The same as in packaging/systemd/tccp-launcher.service.in. */
#define LAUNCHER_CAN                                                                               \
    (CAN(SYS_ADMIN) | CAN(SETUID) | CAN(SETGID) | CAN(SETPCAP) | CAN(KILL) | CAN(CHOWN) |          \
     CAN(FOWNER) | CAN(FSETID) | CAN(SYS_RESOURCE) | CAN(DAC_OVERRIDE) | CAN(IPC_LOCK) |           \
     CAN(NET_ADMIN) | CAN(NET_RAW))

static const struct account {
    uid_t uid;
    gid_t extra_group; /* 0: none. */
    uint64_t capabilities;
} accounts[] = {
    [PRIVILEGE_MODPROBE] = {0, 0, CAN(SYS_MODULE)},
    [PRIVILEGE_INIT] = {0, 0, LAUNCHER_CAN | CAN(SYS_BOOT) | CAN(SYS_TIME)},
    [PRIVILEGE_LAUNCHER] = {0, 0, LAUNCHER_CAN},
    [PRIVILEGE_SERVICE] = {HOST_SERVICE_UID, 0, 0},
    /* The service's group reaches a member's local socket and the evidence, but not the TPM. */
    [PRIVILEGE_ADMIN] = {HOST_ADMIN_UID, HOST_SERVICE_UID, 0},
    [PRIVILEGE_CLOCK] = {HOST_CHRONY_UID, 0, CAN(SYS_TIME)},
    [PRIVILEGE_NETWORK] = {HOST_NETWORK_UID, 0, CAN(NET_ADMIN)},
    [PRIVILEGE_FILE_SYSTEM] = {HOST_FILE_SYSTEM_UID, 0, 0},
};

/* Lockdown leaves these open to CAP_SYS_ADMIN, or they are needless ways into the kernel. */
static const char *const denied_calls[] = {
    "acct",
    "add_key",
    "bpf",
    "delete_module",
    "fanotify_init",
    "finit_module",
    "init_module",
    "io_uring_setup",
    "ioperm",
    "iopl",
    "kcmp",
    "kexec_file_load",
    "kexec_load",
    "keyctl",
    "open_by_handle_at",
    "pidfd_getfd",
    "process_madvise",
    "process_vm_readv",
    "process_vm_writev",
    "ptrace",
    "quotactl",
    "quotactl_fd",
    "request_key",
    "swapon",
    "syslog",
    "userfaultfd",
};

/* The filter also kills a process that makes the calls of another architecture. */
static bool calls_deny(const char *const *names, size_t count)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    bool is_good = filter != NULL;

    for (size_t i = 0; is_good && i < count; i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM),
                                   seccomp_syscall_resolve_name(names[i]), 0) == 0;
    }
    is_good = is_good && seccomp_load(filter) == 0;
    seccomp_release(filter);
    return is_good;
}

static bool account_enter(const struct account *account)
{
    const uid_t id = account->uid;
    const uint64_t own = account->capabilities;
    /* Another user than root keeps capabilities across exec only if they are ambient. */
    const uint64_t ambient = id == 0 ? 0 : own;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[] = {
        {(uint32_t)own, (uint32_t)own, (uint32_t)ambient},
        {(uint32_t)(own >> 32), (uint32_t)(own >> 32), (uint32_t)(ambient >> 32)},
    };
    bool is_good = true;

    for (unsigned long i = 0; is_good && prctl(PR_CAPBSET_READ, i, 0, 0, 0) >= 0; i++) {
        is_good = (own >> i & 1) || prctl(PR_CAPBSET_DROP, i, 0, 0, 0) == 0;
    }
    is_good = is_good && prctl(PR_SET_KEEPCAPS, ambient != 0, 0, 0, 0) == 0 &&
              setgroups(account->extra_group ? 1 : 0, &account->extra_group) == 0 &&
              setresgid(id, id, id) == 0 && setresuid(id, id, id) == 0 &&
              syscall(SYS_capset, &header, sets) == 0;
    for (unsigned long i = 0; is_good && i <= CAP_LAST_CAP; i++) {
        is_good = !(ambient >> i & 1) || prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, i, 0, 0) == 0;
    }
    return is_good && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

bool privilege_reduce(enum privilege privilege)
{
    static const char *const perf[] = {"perf_event_open"};

    if (!account_enter(&accounts[privilege])) {
        return false;
    }
    if (privilege == PRIVILEGE_INIT) {
        return calls_deny(denied_calls, ARRAY_SIZE(denied_calls));
    }
    /* The launcher opens its perf events first, and then denies itself that call. */
    return privilege == PRIVILEGE_LAUNCHER || calls_deny(perf, ARRAY_SIZE(perf));
}
