/* Cancels migrations of a real QEMU at the moment when it begins to wait for the switchover. */
#include "tests/support/base/processes.h"
#include "tests/support/base/test.h"

#include "nodeagent/qemu/vm.h"

#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ROUND_COUNT = 10 };

struct source {
    uv_loop_t loop;
    struct vm_handle *vm;
    bool is_done;
};

static pid_t qemu_start(int qmp_fd)
{
    const pid_t pid = fork();

    if (pid == 0) {
        cpu_set_t cpus = {0};

        /* On one CPU, its main thread usually overtakes the thread that migrates. */
        CPU_SET((size_t)sched_getcpu(), &cpus);
        (void)sched_setaffinity(0, sizeof cpus, &cpus);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)dup2(qmp_fd, STDIN_FILENO);
        (void)execlp("qemu-system-x86_64", "qemu-system-x86_64", "-nodefaults", "-display", "none",
                     "-m", "2", "-chardev", "socket,id=qmp,fd=0", "-mon", "qmp,mode=control", NULL);
        _exit(127);
    }
    assert_true(pid > 0);
    return pid;
}

static void on_ready(void *argument)
{
    struct source *source = argument;

    source->is_done = true;
}

static void on_done(void *argument, enum status status, UNUSED const char *error)
{
    assert_ok(status);
    on_ready(argument);
}

static void on_closed(UNUSED void *argument, enum status status)
{
    fail_msg("QEMU's monitor: %s", status_text(status));
}

static void on_reply(UNUSED void *argument, const struct qmp_reply *reply)
{
    assert_ok(reply->status);
}

static void on_event(void *argument, const char *name, UNUSED const struct qmp_value *data)
{
    struct source *source = argument;

    if (strcmp(name, "STOP") == 0) {
        vm_abandon_migration(source->vm, on_done, source);
    }
}

static void source_wait(struct source *source)
{
    while (!TAKE(source->is_done)) {
        (void)uv_run(&source->loop, UV_RUN_ONCE);
    }
}

TEST(a_guest_runs_again_after_a_cancel_just_before_the_switchover)
{
    static const struct qmp_handlers handlers = {on_ready, on_event, on_closed};
    struct qmp_arguments *arguments = qmp_arguments_new();
    struct source source = {0};
    int ends[2];
    pid_t qemu;

    assert_int_equal(uv_loop_init(&source.loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    qemu = qemu_start(ends[1]);
    (void)close(ends[1]);
    assert_ok(vm_open(&source.loop, ends[0], QMP_FRESH, &handlers, &source, &source.vm));
    source_wait(&source);
    qmp_arguments_capability(arguments, "capabilities", "pause-before-switchover", true);
    qmp_execute(vm_qmp(source.vm), "migrate-set-capabilities", arguments, -1, VM_COMMAND_TIMEOUT_MS,
                on_reply, NULL);
    for (unsigned i = 0; i < ROUND_COUNT; i++) {
        qmp_execute(vm_qmp(source.vm), "migrate", qmp_arguments_of("uri", "exec:cat >/dev/null"),
                    -1, VM_COMMAND_TIMEOUT_MS, on_reply, NULL);
        source_wait(&source);
        vm_run(source.vm, NULL, on_done, &source);
        source_wait(&source);
    }
    vm_close(source.vm);
    assert_int_equal(kill(qemu, SIGKILL), 0);
    assert_int_equal(waitpid(qemu, NULL, 0), qemu);
    (void)uv_run(&source.loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&source.loop), 0);
}
