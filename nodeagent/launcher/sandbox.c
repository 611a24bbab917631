#include "nodeagent/launcher/sandbox.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/firmware.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/sched.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    SAFE_FD_MIN =
        100, /* above all QEMU_FD_...: descriptors are parked there while they are moved */
    LAUNCHER_FD = QEMU_FD_END, /* the launcher's pidfd, until exec() */
    OPEN_FILES_MAX = 1024,
    CAPABILITY_MAX = 63,
    EXIT_BEFORE_EXEC = 127,
};

/* Where the new root is put together; it exists everywhere, and is hidden in this namespace only.
 */
#define NEW_ROOT "/tmp"

static const char *mount_read_only(const char *source, const char *target)
{
    if (mount(source, target, NULL, MS_BIND | MS_REC, NULL) != 0) {
        return "bind mount";
    }
    return mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID, NULL) != 0
               ? "read-only mount"
               : NULL;
}

/* One of /lib, /lib64: a link into /usr on today's systems, a folder on older ones. */
static const char *root_add_library_folder(const char *path)
{
    char target[64], link[64];
    ssize_t size = readlink(path, link, sizeof link - 1);
    struct stat info;

    (void)snprintf(target, sizeof target, NEW_ROOT "%s", path);
    if (size > 0) {
        link[size] = '\0';
        return symlink(link, target) != 0 ? "library link" : NULL;
    }
    if (stat(path, &info) != 0) {
        return NULL;
    }
    return mkdir(target, 0755) != 0 ? "library directory" : mount_read_only(path, target);
}

static const char *root_add_file(const char *path)
{
    char target[64];
    int fd;

    if (access(path, F_OK) != 0) {
        return NULL;
    }
    (void)snprintf(target, sizeof target, NEW_ROOT "%s", path);
    fd = open(target, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    if (fd < 0) {
        return "file in the new root";
    }
    (void)close(fd);
    return mount(path, target, NULL, MS_BIND, NULL) != 0 ? "bind mount of a file" : NULL;
}

/* program: QEMU, whose firmware is added; or NULL. */
static const char *enter_root(const struct sandbox *sandbox, const char *program)
{
    static const char *const folders[] = {NEW_ROOT "/usr", NEW_ROOT "/etc", NEW_ROOT "/dev",
                                          NEW_ROOT "/proc"};
    const char *failed;

    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0) {
        return "private mounts";
    }
    if (mount("tmpfs", NEW_ROOT, "tmpfs", MS_NOSUID, "mode=755,size=64k") != 0) {
        return "new root";
    }
    for (unsigned i = 0; i < ARRAY_SIZE(folders); i++) {
        if (mkdir(folders[i], 0755) != 0) {
            return "directory in the new root";
        }
    }
    if ((failed = mount_read_only("/usr", NEW_ROOT "/usr")) ||
        (failed = root_add_library_folder("/lib")) ||
        (failed = root_add_library_folder("/lib64")) ||
        (failed = root_add_file("/etc/ld.so.cache")) || (failed = root_add_file("/dev/null")) ||
        (failed = root_add_file("/dev/urandom")) ||
        (sandbox->needs_kvm && (failed = root_add_file("/dev/kvm"))) ||
        (program && (failed = firmware_add(program, &sandbox->board, NEW_ROOT, QEMU_FD_END)))) {
        return failed;
    }
    /* The process namespace is new: this shows QEMU to itself, and nothing else. */
    if (!sandbox->lacks_proc && mount("proc", NEW_ROOT "/proc", "proc",
                                      MS_NOSUID | MS_NODEV | MS_NOEXEC, "subset=pid") != 0) {
        return "proc";
    }
    if (chdir(NEW_ROOT) != 0 || syscall(SYS_pivot_root, ".", ".") != 0 ||
        umount2(".", MNT_DETACH) != 0 || chdir("/") != 0) {
        return "pivot_root";
    }
    if (mount(NULL, "/", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID, NULL) != 0) {
        return "read-only root";
    }
    return NULL;
}

pid_t sandbox_fork(unsigned long namespaces, int *ret_pidfd)
{
    OWN(fd) int launcher = (int)syscall(SYS_pidfd_open, getpid(), 0);
    const long pid =
        launcher < 0 ? -1
                     : syscall(SYS_clone, namespaces | CLONE_PIDFD | SIGCHLD, 0, ret_pidfd, 0, 0);

    if (pid == 0) {
        *ret_pidfd = fd_take(&launcher);
    }
    return (pid_t)pid;
}

/* getppid() is always 0 in a new PID namespace. An open pipe would prove nothing either, because
 * any child that the launcher has just forked holds its end too. */
const char *sandbox_end_with_launcher(int launcher)
{
    struct pollfd ended = {.fd = launcher, .events = POLLIN};

    if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0) {
        return "parent death signal";
    }
    /* The kernel sends that signal and marks the launcher as ended under one lock. This call waits
     * for that lock, so a launcher that died too early for the signal shows as ended after it. */
    (void)waitpid(-1, NULL, WNOHANG);
    return poll(&ended, 1, 0) != 0 ? "launcher is gone" : NULL;
}

const char *sandbox_bound_capabilities(uint64_t kept)
{
    for (int capability = 0; capability <= CAPABILITY_MAX; capability++) {
        if (!(kept >> capability & 1) && prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) != 0 &&
            errno != EINVAL) {
            return "capability bounding set";
        }
    }
    return NULL;
}

const char *sandbox_drop_privileges(uid_t uid, gid_t gid, const gid_t *groups, size_t group_count)
{
    const char *failed = sandbox_bound_capabilities(0);

    if (failed) {
        return failed;
    }
    if (setgroups(group_count, groups) != 0) {
        return "setgroups";
    }
    /* Root gives up all its capabilities with the change of the user. */
    if (setresgid(gid, gid, gid) != 0 || setresuid(uid, uid, uid) != 0) {
        return "setresuid";
    }
    if (uid != 0 && setresuid(0, 0, 0) == 0) {
        return "giving up root";
    }
    return NULL;
}

static const char *set_limits(void)
{
    const struct rlimit no_core = {0, 0}, files = {OPEN_FILES_MAX, OPEN_FILES_MAX};

    return setrlimit(RLIMIT_CORE, &no_core) != 0 || setrlimit(RLIMIT_NOFILE, &files) != 0
               ? "resource limits"
               : NULL;
}

/* Puts every descriptor under its number, closes all others. */
static const char *arrange_descriptors(const struct qemu_descriptors *descriptors, int output,
                                       int launcher)
{
    const int parked_launcher = fcntl(launcher, F_DUPFD, SAFE_FD_MIN);
    int parked[QEMU_FD_END];

    for (int i = 0; i < QEMU_FD_END; i++) {
        int fd = i == 0 ? open("/dev/null", O_RDONLY) : i <= 2 ? output : descriptors->inherited[i];

        parked[i] = fd < 0 ? -1 : fcntl(fd, F_DUPFD, SAFE_FD_MIN);
        if (fd >= 0 && parked[i] < 0) {
            return "descriptors";
        }
    }
    for (int i = 0; i < QEMU_FD_END; i++) {
        (void)close(i);
        if (parked[i] >= 0 && dup2(parked[i], i) != i) {
            return "descriptors";
        }
    }
    if (dup3(parked_launcher, LAUNCHER_FD, O_CLOEXEC) < 0) {
        return "descriptors";
    }
    return syscall(SYS_close_range, LAUNCHER_FD + 1, ~0U, 0) != 0 ? "close_range" : NULL;
}

static const char *confine(const struct sandbox *sandbox, const char *program)
{
    gid_t groups[1];
    size_t group_count = 0;
    const char *failed;

    if (sandbox->needs_kvm) {
        struct stat info;

        if (stat("/dev/kvm", &info) != 0) {
            return "/dev/kvm";
        }
        groups[group_count++] = info.st_gid;
    }
    failed = enter_root(sandbox, program);
    return failed ? failed
                  : sandbox_drop_privileges(sandbox->uid, sandbox->gid, groups, group_count);
}

/* All that comes before exec(). qemu: its program; NULL for a helper. */
static const char *child_prepare(const struct sandbox *sandbox, const char *qemu,
                                 const struct qemu_descriptors *descriptors, int output,
                                 int launcher)
{
    const char *failed;
    sigset_t none;

    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    /* The new root is root's, and QEMU's user has to get through its folders: to /dev/kvm. */
    (void)umask(022);
    if ((failed = arrange_descriptors(descriptors, output, launcher)) || (failed = set_limits()) ||
        (failed = firmware_add_flash(sandbox->qemu, &sandbox->board)) ||
        (failed = confine(sandbox, qemu))) {
        return failed;
    }
    if (setsid() < 0 && errno != EPERM) {
        return "setsid";
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        return "no_new_privs";
    }
    (void)umask(077);
    return sandbox_end_with_launcher(LAUNCHER_FD);
}

_Noreturn static void child_fail(const char *step)
{
    (void)dprintf(STDERR_FILENO, "sandbox: %s: %s\n", step, strerror(errno));
    _exit(EXIT_BEFORE_EXEC);
}

static const unsigned long own_namespaces =
    CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWPID;

enum status sandbox_start(const struct sandbox *sandbox, const struct qemu_command *command,
                          const struct qemu_descriptors *descriptors,
                          struct qemu_process *ret_process)
{
    static char *const environment[] = {NULL};
    int output[2], pidfd = -1;
    pid_t pid;

    if (pipe2(output, O_CLOEXEC | O_NONBLOCK) != 0) {
        return STATUS_IO;
    }
    pid = sandbox_fork(own_namespaces, &pidfd);
    if (pid == 0) {
        const char *failed =
            child_prepare(sandbox, command->arguments[0], descriptors, output[1], pidfd);

        if (!failed) {
            (void)execve(command->arguments[0], command->arguments, environment);
        }
        child_fail(failed ? failed : "exec of QEMU");
    }
    (void)close(output[1]);
    if (pid < 0) {
        (void)close(output[0]);
        return STATUS_IO;
    }
    *ret_process = (struct qemu_process){pid, pidfd, output[0]};
    return STATUS_OK;
}

_Noreturn static void helper_run(const struct sandbox *sandbox, const char *const *arguments,
                                 const struct qemu_descriptors *descriptors, int launcher)
{
    const char *journal = getenv("JOURNAL_STREAM"), *failed;
    char variable[64];

    /* By that it knows how to write its lines. */
    (void)snprintf(variable, sizeof variable, "JOURNAL_STREAM=%s", journal ? journal : "");
    failed = child_prepare(sandbox, NULL, descriptors, STDERR_FILENO, launcher);
    if (!failed && fcntl(SANDBOX_FD_PROGRAM, F_SETFD, FD_CLOEXEC) == 0) {
        /* It takes the arguments without const, and changes nothing. */
        (void)fexecve(SANDBOX_FD_PROGRAM, (char *const *)(uintptr_t)arguments,
                      (char *const[]){variable, NULL});
    }
    child_fail(failed ? failed : arguments[0]);
}

enum status sandbox_start_helper(const struct sandbox *sandbox, const char *const *arguments,
                                 const struct qemu_descriptors *descriptors,
                                 struct qemu_process *ret_process)
{
    int pidfd = -1;
    const pid_t pid = sandbox_fork(own_namespaces, &pidfd);

    if (pid == 0) {
        helper_run(sandbox, arguments, descriptors, pidfd);
    }
    if (pid < 0) {
        return STATUS_IO;
    }
    *ret_process = (struct qemu_process){pid, pidfd, -1};
    return STATUS_OK;
}
