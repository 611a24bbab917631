/* What a QEMU finds in its sandbox, and that nothing which the launcher starts outlives it. */
#include "nodeagent/launcher/confinement.h"
#include "tests/support/base/test.h"

#include "nodeagent/launcher/sandbox.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

TESTS_HAVE(.needs_root = true);

enum { UID = 746000, TRIES = 50, END_MS = 5000 };

/* Whether the child is this program still. */
static bool has_not_become_another(pid_t pid)
{
    char path[64], own[4096], its[4096];
    ssize_t own_size = readlink("/proc/self/exe", own, sizeof own), its_size;

    (void)snprintf(path, sizeof path, "/proc/%d/exe", (int)pid);
    its_size = readlink(path, its, sizeof its);
    return own_size > 0 && own_size == its_size && memcmp(own, its, (size_t)own_size) == 0;
}

/* Starts a program as QEMU would be. */
static enum status start(const char *program, const char *first, const char *second,
                         struct qemu_process *ret_process)
{
    const struct sandbox sandbox = {.uid = UID, .gid = UID};
    OWN(qemu_command) struct qemu_command command = {.count = 1 + !!first + !!second};
    struct qemu_descriptors descriptors;

    for (int i = 0; i < QEMU_FD_END; i++) {
        descriptors.inherited[i] = -1;
    }
    command.arguments[0] = strdup(program);
    command.arguments[1] = first ? strdup(first) : NULL;
    command.arguments[2] = second ? strdup(second) : NULL;
    return sandbox_start(&sandbox, &command, &descriptors, ret_process);
}

TEST(its_user_reaches_devices_and_firmware_and_no_other_firmware)
{
    static const char script[] =
        "for i in /dev/null /dev/urandom /firmware/bios-256k.bin "
        "/firmware/linuxboot_dma.bin; do "
        "head -c 1 $i >/dev/null || exit 1; done; "
        "[ -z \"$(ls /usr/share)\" ] && ! (echo x >/firmware/bios-256k.bin) 2>/dev/null";
    struct qemu_process process;
    char said[200] = "";
    int status;

    /* As the launcher's is. */
    (void)umask(077);
    assert_ok(start("/usr/bin/dash", "-c", script, &process));
    assert_int_equal(waitpid(process.pid, &status, 0), process.pid);
    (void)!read(process.output, said, sizeof said - 1);
    if (status != 0) {
        fail_msg("%s", said);
    }
    (void)close(process.pidfd);
    (void)close(process.output);
}

/* The sibling holds all of the launcher's descriptors, as any child does right after its fork. */
struct orphans {
    pid_t started, sibling;
};

/* A launcher that starts a program, freezes it at once, forks again, and dies of a signal. */
_Noreturn static void launcher_run(int report)
{
    struct qemu_process process;

    if (start("/usr/bin/sleep", "1000", NULL, &process) == STATUS_OK) {
        struct orphans orphans = {.started = process.pid};

        (void)kill(process.pid, SIGSTOP);
        orphans.sibling = fork();
        while (orphans.sibling == 0) {
            (void)pause();
        }
        (void)!write(report, &orphans, sizeof orphans);
        (void)raise(SIGKILL);
    }
    _exit(1);
}

static struct orphans launcher_start_and_die(void)
{
    int report[2], status;
    struct orphans orphans;
    pid_t launcher;

    assert_int_equal(pipe(report), 0);
    launcher = fork();
    assert_true(launcher >= 0);
    if (launcher == 0) {
        (void)close(report[0]);
        launcher_run(report[1]);
    }
    (void)close(report[1]);
    assert_int_equal(read(report[0], &orphans, sizeof orphans), sizeof orphans);
    (void)close(report[0]);
    assert_int_equal(waitpid(launcher, &status, 0), launcher);
    assert_true(WIFSIGNALED(status));
    assert_true(orphans.sibling > 0);
    return orphans;
}

/* Orphans come to this process. */
static bool ends(pid_t pid)
{
    for (unsigned i = 0; i < END_MS / 10; i++) {
        if (waitpid(pid, NULL, WNOHANG) == pid) {
            return true;
        }
        (void)usleep(10000);
    }
    return false;
}

TEST(a_qemu_that_was_frozen_before_it_began_does_not_outlive_its_launcher)
{
    unsigned early = 0;

    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), 0);
    for (unsigned i = 0; i < TRIES && early < 3; i++) {
        const struct orphans orphans = launcher_start_and_die();
        bool has_ended;

        if (has_not_become_another(orphans.started)) {
            early++;
            (void)kill(orphans.started, SIGCONT);
        }
        has_ended = ends(orphans.started);
        (void)kill(orphans.sibling, SIGKILL);
        assert_true(ends(orphans.sibling));
        if (!has_ended) {
            (void)kill(orphans.started, SIGKILL);
            fail_msg("it outlived its launcher");
        }
    }
    /* None that was frozen in time: nothing was tested. */
    assert_int_equal(early, 3);
}

/* With arguments that the kernel would refuse in another way. */
TEST(nobody_below_the_launcher_watches_other_processes)
{
    static const long calls[] = {SYS_perf_event_open, SYS_fanotify_init, SYS_process_vm_readv};
    pid_t child = fork();
    int status;

    if (child == 0) {
        const char *step;
        int network_fd;
        bool are_denied = confinement_enter(&network_fd, &step) == STATUS_OK;

        for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
            are_denied &= syscall(calls[i], -1L, -1L, -1L, -1L, -1L, -1L) < 0 && errno == EPERM;
        }
        _exit(!are_denied);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}
