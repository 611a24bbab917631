#include "nodeagent/launcher/supervisor.h"

#include "nodeagent/launcher/firmware.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "nodeagent/launcher/sealed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* A child gets its descriptors under fixed numbers; on their way there they stay clear of them. */
enum {
    CHANNEL_FD = 3,
    CONFIG_FD = 4,
    PORT_FD = 5,
    LAUNCHER_FD = 6,
    ASIDE_FD = 16,
    EXIT_BEFORE_EXEC = 127
};

/* Taps, filters and announcements; and what it takes to give up root and the rest. */
static const uint64_t port_capabilities = 1U << CAP_NET_ADMIN | 1U << CAP_NET_RAW |
                                          1U << CAP_SETUID | 1U << CAP_SETGID | 1U << CAP_SETPCAP;

void child_init(struct child *child, const struct child_settings *settings, int port_fd)
{
    *child = (struct child){
        .settings = settings,
        .pidfd = -1,
        .channel = -1,
        .port_fd = port_fd,
        .restart_at_ms = 0,
        .delay_ms = CHILD_RESTART_MIN_MS,
    };
}

/* Only the two sockets and the standard three remain, and the launcher's pidfd until exec(). */
static const char *arrange_descriptors(const struct child *child, int end, int launcher)
{
    const int port = child->port_fd < 0 ? -1 : fcntl(child->port_fd, F_DUPFD_CLOEXEC, ASIDE_FD);

    end = fcntl(end, F_DUPFD_CLOEXEC, ASIDE_FD);
    launcher = fcntl(launcher, F_DUPFD_CLOEXEC, ASIDE_FD);
    (void)syscall(SYS_close_range, CHANNEL_FD, LAUNCHER_FD, 0);
    return dup3(end, CHANNEL_FD, child->settings->is_port ? O_CLOEXEC : 0) < 0 ||
                   (child->port_fd >= 0 && dup2(port, PORT_FD) < 0) ||
                   dup3(launcher, LAUNCHER_FD, O_CLOEXEC) < 0 ||
                   syscall(SYS_close_range, LAUNCHER_FD + 1, ~0U, 0) != 0
               ? "descriptors"
               : NULL;
}

/* While this is root still, and not in the launcher itself: a disk that hangs must not hold up its
 * fences. */
static const char *arrange_config(const char *path)
{
    int config;

    if (sealed_file_new(path, SEALED_TEXT, AGENT_CONFIG_SIZE_MAX, &config) != STATUS_OK) {
        return path;
    }
    config = fcntl(config, F_DUPFD_CLOEXEC, ASIDE_FD);
    return config < 0 || dup2(config, CONFIG_FD) < 0 ? "descriptors" : NULL;
}

static bool say(const char *name, const char *text)
{
    return setenv(name, text, 1) == 0;
}

static bool say_number(const char *name, uint64_t number)
{
    char text[32];

    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    return say(name, text);
}

/* Firmware is looked for anew: what was installed since needs no more than another agent. */
static bool say_resources(const struct child_settings *settings)
{
    const struct guest_settings *guests = settings->guests;

    return say(AGENT_ACCELERATOR_ENVIRONMENT,
               guests->accelerator == ACCELERATOR_KVM ? "kvm" : "tcg") &&
           say_number(AGENT_MEMORY_ENVIRONMENT, settings->memory_mib_max) &&
           say_number(AGENT_VERSION_ENVIRONMENT, firmware_guest_version(guests->qemu)) &&
           say_number(AGENT_HEALTH_ENVIRONMENT, AGENT_HEALTH_VERSION) &&
           say_number(AGENT_CPU_LEVEL_ENVIRONMENT, guests->cpu_level) &&
           say_number(AGENT_FIRMWARES_ENVIRONMENT, firmware_installed(guests->qemu)) &&
           say_number(AGENT_VTPM_ENVIRONMENT, guests->tpm_program &&
                                                  access(guests->tpm_program, F_OK) == 0 &&
                                                  access(GUEST_TPM_PROGRAM, F_OK) == 0) &&
           say(AGENT_QEMU_ENVIRONMENT, guests->qemu) &&
           say(AGENT_NETWORKS_ENVIRONMENT, settings->networks);
}

static const char *arrange_environment(const struct child *child)
{
    const struct child_settings *settings = child->settings;

    /* The service manager listens to the launcher alone. */
    (void)unsetenv("NOTIFY_SOCKET");
    (void)unsetenv("WATCHDOG_USEC");
    (void)unsetenv(AGENT_PORT_ENVIRONMENT);
    if ((!settings->is_port && !say_number(CHANNEL_ENVIRONMENT, CHANNEL_FD)) ||
        (child->port_fd >= 0 && !say_number(AGENT_PORT_ENVIRONMENT, PORT_FD)) ||
        (settings->guests && !say_resources(settings)) ||
        (settings->config_path && !(say_number(AGENT_CONFIG_FD_ENVIRONMENT, CONFIG_FD) &&
                                    say(AGENT_CONFIG_PATH_ENVIRONMENT, settings->config_path)))) {
        return "environment";
    }
    return NULL;
}

/* The name of the step that failed, or NULL. */
static const char *child_prepare(const struct child *child, int end, int launcher)
{
    const struct child_settings *settings = child->settings;
    const char *failed;

    if (settings->network_fd >= 0 && setns(settings->network_fd, CLONE_NEWNET) != 0) {
        return "network namespace";
    }
    if ((failed = arrange_descriptors(child, end, launcher)) ||
        (failed = arrange_environment(child)) ||
        (settings->config_path && (failed = arrange_config(settings->config_path))) ||
        (settings->is_port && (failed = sandbox_bound_capabilities(port_capabilities))) ||
        (settings->changes_user &&
         (failed = sandbox_drop_privileges(settings->uid, settings->gid, settings->groups,
                                           settings->group_count)))) {
        return failed;
    }
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ? "no_new_privs"
                                                       : sandbox_end_with_launcher(LAUNCHER_FD);
}

void child_log_failure(const struct child *child, const char *step)
{
    log_event(LOG_ERROR, child->settings->is_port ? "port-not-started" : "agent-not-started",
              "step=\"%s\" error=\"%s\"", step, strerror(errno));
}

_Noreturn static void child_run(const struct child *child, int end, int launcher)
{
    const struct child_settings *settings = child->settings;
    const char *failed;
    sigset_t none;

    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGPIPE, SIG_DFL);
    failed = child_prepare(child, end, launcher);
    if (!failed) {
        (void)execv(settings->arguments[0], settings->arguments);
        failed = settings->arguments[0];
    }
    child_log_failure(child, failed);
    _exit(EXIT_BEFORE_EXEC);
}

enum status child_start(struct child *child, uint64_t now_ms)
{
    int ends[2], pidfd = -1;
    pid_t pid;

    ASSERT(child->pidfd < 0 && child->channel < 0);
    TRY(channel_pair(ends));
    pid = sandbox_fork(0, &pidfd);
    if (pid == 0) {
        child_run(child, ends[1], pidfd);
    }
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return STATUS_IO;
    }
    child->pid = pid;
    child->pidfd = pidfd;
    child->channel = ends[0];
    child->started_ms = now_ms;
    child->restart_at_ms = UINT64_MAX;
    log_event(LOG_NOTICE, child->settings->is_port ? "port-started" : "agent-started", "pid=%d",
              (int)pid);
    return STATUS_OK;
}

bool child_collect(struct child *child, uint64_t now_ms)
{
    siginfo_t info = {0};

    if (child->pidfd < 0 || waitid(P_PIDFD, (id_t)child->pidfd, &info, WEXITED | WNOHANG) != 0 ||
        info.si_pid == 0) {
        return false;
    }
    fd_close(&child->pidfd);
    fd_close(&child->channel);
    if (now_ms - child->started_ms >= CHILD_STEADY_MS) {
        child->delay_ms = CHILD_RESTART_MIN_MS;
    }
    child->restart_at_ms = now_ms + child->delay_ms;
    log_event(LOG_WARNING, child->settings->is_port ? "port-ended" : "agent-ended",
              "%s=%d restart_in_ms=%u", info.si_code == CLD_EXITED ? "status" : "signal",
              info.si_status, child->delay_ms);
    child->delay_ms *= 2;
    if (child->delay_ms > CHILD_RESTART_MAX_MS) {
        child->delay_ms = CHILD_RESTART_MAX_MS;
    }
    return true;
}

static void child_signal(const struct child *child, int number)
{
    if (child->pidfd >= 0) {
        (void)syscall(SYS_pidfd_send_signal, child->pidfd, number, NULL, 0);
    }
}

void child_replace(struct child *child)
{
    child_signal(child, SIGTERM);
}

void child_dismiss(struct child *child)
{
    child_signal(child, SIGINT);
}

void child_kill(struct child *child)
{
    child_signal(child, SIGKILL);
}

void child_stop(struct child *child, unsigned patience_ms)
{
    struct pollfd end = {.fd = child->pidfd, .events = POLLIN};

    if (child->pidfd < 0) {
        return;
    }
    child_signal(child, SIGTERM);
    if (poll(&end, 1, (int)patience_ms) != 1) {
        child_kill(child);
    }
    (void)waitid(P_PIDFD, (id_t)child->pidfd, NULL, WEXITED);
    fd_close(&child->pidfd);
    fd_close(&child->channel);
}
