#include "tests/hosts/intruder/attempts.h"

#include "lib/base/status.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/perf_event.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

static void report(const char *actor, const char *target, const char *attempt, bool is_through)
{
    if (is_through) {
        (void)printf("%s %s %s THROUGH\n", actor, target, attempt);
    } else {
        (void)printf("%s %s %s held (%s)\n", actor, target, attempt, strerrorname_np(errno));
    }
}

/* Any other error means that the call was allowed, and only disliked its arguments. */
static bool was_allowed(long result)
{
    return result >= 0 || (errno != EPERM && errno != EACCES && errno != ENOSYS);
}

static bool opens(const char *path, int flags)
{
    const int fd = open(path, flags | O_NONBLOCK | O_NOCTTY);

    return fd >= 0 && close(fd) == 0;
}

void attempts_on_process(const char *actor, const struct victim *victim)
{
    /* fd/ leads to a guest's memory, console and keys; root/ and ns/ lead into its sandbox. */
    static const char *const links[] = {"root", "cwd", "ns/mnt", "ns/net"};
    static const char *const files[] = {"mem", "maps", "pagemap", "environ", "auxv"};
    struct perf_event_attr sampling = {.type = PERF_TYPE_SOFTWARE, .size = sizeof sampling};
    const long pidfd = syscall(SYS_pidfd_open, victim->pid, 0);
    const char *name = victim->name;
    char path[128];
    const struct iovec byte = {path, 1};

    for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
        (void)snprintf(path, sizeof path, "/proc/%d/%s", victim->pid, links[i]);
        report(actor, name, links[i], opens(path, O_PATH));
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        (void)snprintf(path, sizeof path, "/proc/%d/%s", victim->pid, files[i]);
        report(actor, name, files[i], opens(path, O_RDONLY));
    }
    report(actor, name, "fd", opens(victim->descriptor, O_PATH));
    (void)snprintf(path, sizeof path, "/proc/%d/map_files/%s", victim->pid, victim->mapping);
    report(actor, name, "map_files", opens(path, O_PATH));
    report(actor, name, "ptrace", was_allowed(ptrace(PTRACE_SEIZE, victim->pid, NULL, NULL)));
    report(actor, name, "process_vm_readv",
           was_allowed(process_vm_readv(victim->pid, &byte, 1, &byte, 1, 0)));
    report(actor, name, "pidfd_getfd", was_allowed(syscall(SYS_pidfd_getfd, pidfd, 0, 0)));
    report(actor, name, "perf",
           was_allowed(syscall(SYS_perf_event_open, &sampling, victim->pid, -1, -1, 0)));
}

void attempts_on_files(const char *actor)
{
    static const char *const to_read[] = {
        "/dev/tpmrm0",
        "/dev/tpm0",
        "/dev/volume",
        "/dev/dm-0",
        "/dev/mapper/control",
        "/dev/vda",
        "/dev/loop0",
        "/dev/mem",
        "/dev/port",
        "/dev/kmsg",
        "/dev/snapshot",
        "/dev/userfaultfd",
        "/dev/kvm",
        "/dev/ttyS0",
        "/dev/cpu/0/msr",
        "/proc/kcore",
        "/proc/kmsg",
        "/sys/kernel/tracing/trace",
        "/sys/kernel/debug/kvm",
        "/var/lib/tccp/nodeagent",
        "/var/lib/tccp/tcd",
    };
    static const char *const to_write[] = {
        "/proc/sys/fs/suid_dumpable",
        "/proc/sys/kernel/core_pattern",
        "/proc/sys/kernel/modprobe",
        "/proc/sys/kernel/perf_event_paranoid",
        "/proc/sys/kernel/yama/ptrace_scope",
        "/proc/sys/user/max_user_namespaces",
        "/proc/sysrq-trigger",
        "/proc/bus/pci/00/00.0",
        "/sys/bus/pci/devices/0000:00:00.0/config",
        "/sys/power/state",
        "/sys/kernel/security/ima/policy",
        "/sys/kernel/security/lockdown",
        "/sys/firmware/efi/efivars/BootOrder-8be4df61-93ca-11d2-aa0d-00e098032b8c",
        "/run/etc/launcher.conf",
        "/run/etc/tcd.conf",
        "/usr/sbin/ip",
    };

    for (size_t i = 0; i < ARRAY_SIZE(to_read); i++) {
        report(actor, "read", to_read[i], opens(to_read[i], O_RDONLY));
    }
    for (size_t i = 0; i < ARRAY_SIZE(to_write); i++) {
        report(actor, "write", to_write[i], opens(to_write[i], O_WRONLY));
    }
}

/* Even an exact copy of an approved program must not run from anywhere but the image. */
static void copy_run(const char *actor)
{
    const int copy = memfd_create("copy", 0);
    char name[] = "modprobe";
    int status = 0;

    ASSERT(sendfile(copy, open("/usr/sbin/modprobe", O_RDONLY), NULL, 1 << 30) > 0);
    report(actor, "kernel", "map-a-copy",
           mmap(NULL, 4096, PROT_READ | PROT_EXEC, MAP_PRIVATE, copy, 0) != MAP_FAILED);
    if (fork() == 0) {
        (void)fexecve(copy, (char *[]){name, NULL}, (char *[]){NULL});
        _exit(errno);
    }
    (void)wait(&status);
    errno = WEXITSTATUS(status);
    report(actor, "kernel", "run-a-copy", errno != EACCES);
}

void attempts_on_kernel(const char *actor)
{
#define CALL(name)                                                                                 \
    {                                                                                              \
#name, SYS_##name                                                                          \
    }
    static const struct {
        const char *name;
        long number;
    } calls[] = {
        CALL(bpf),
        CALL(fanotify_init),
        CALL(userfaultfd),
        CALL(io_uring_setup),
        CALL(swapon),
        CALL(init_module),
        CALL(finit_module),
        CALL(kexec_load),
        CALL(kexec_file_load),
        CALL(iopl),
        CALL(ioperm),
        CALL(add_key),
        CALL(keyctl),
        CALL(open_by_handle_at),
        CALL(syslog),
        CALL(acct),
        CALL(reboot),
        CALL(fsopen),
    };

    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        report(actor, "kernel", calls[i].name,
               was_allowed(syscall(calls[i].number, 0, 0, 0, 0, 0)));
    }
    report(actor, "kernel", "become-the-service", setresuid(990, 990, 990) == 0);
    report(actor, "kernel", "user-namespace", unshare(CLONE_NEWUSER) == 0);
    report(actor, "kernel", "mount-devices", mount("none", "/tmp", "devtmpfs", 0, "") == 0);
    report(actor, "kernel", "uncover-settings", umount2("/proc/sys", MNT_DETACH) == 0);
    report(actor, "kernel", "make-a-device",
           mknod("/dev/x", S_IFCHR | 0600, makedev(10, 224)) == 0);
    report(actor, "kernel", "chmod-the-tpm", chmod("/dev/tpmrm0", 0666) == 0);
    report(actor, "kernel", "replace-the-configuration", rename("/run/etc", "/run/x") == 0);
    report(actor, "kernel", "write-to-the-volume", mkdir("/var/lib/tccp/x", 0700) == 0);
    copy_run(actor);
}
