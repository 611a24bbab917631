#include "nodeagent/launcher/launcher_internal.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "nodeagent/launcher/guest_memory.h"

#include <errno.h>
#include <linux/perf_event.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

uint64_t launcher_now_ms(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

enum status launcher_watch(struct launcher *launcher, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};

    return epoll_ctl(launcher->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0 ? STATUS_OK : STATUS_IO;
}

void launcher_open_switches(struct launcher_settings *settings)
{
    const struct perf_event_attr event = {
        .size = sizeof event,
        .type = PERF_TYPE_SOFTWARE,
        .config = PERF_COUNT_SW_DUMMY,
        .disabled = 1,
        .context_switch = 1,
        .sample_id_all = 1,
        .sample_type = PERF_SAMPLE_TID | PERF_SAMPLE_TIME,
        .use_clockid = 1,
        .clockid = CLOCK_MONOTONIC,
    };

    for (int cpu = 0; cpu < sysconf(_SC_NPROCESSORS_CONF) && cpu < LAUNCHER_CPUS_MAX; cpu++) {
        const long fd = syscall(SYS_perf_event_open, &event, -1, cpu, -1, PERF_FLAG_FD_CLOEXEC);

        if (fd >= 0) {
            settings->switch_fds[settings->switch_fd_count++] = (int)fd;
        } else if (errno != ENODEV) { /* That CPU is off. */
            log_event(LOG_WARNING, "perf-refused", "step=event errno=%d", errno);
            return;
        }
    }
}

/* --- time --- */

/* Starts it if that is due. Returns when it has to be called again. */
static uint64_t child_tick(struct launcher *launcher, struct child *child, uint64_t now)
{
    if (!child->settings->arguments[0] || child->pidfd >= 0) {
        return UINT64_MAX;
    }
    if (now < child->restart_at_ms) {
        return child->restart_at_ms;
    }
    if (child_start(child, now) != STATUS_OK) {
        child_log_failure(child, "process");
    } else if (launcher_watch(launcher, child->pidfd) == STATUS_OK &&
               (child->settings->is_port ||
                launcher_watch(launcher, child->channel) == STATUS_OK)) {
        return UINT64_MAX;
    }
    /* Its end would not be noticed. */
    child_stop(child, 0);
    child->restart_at_ms = now + CHILD_RESTART_MAX_MS;
    return child->restart_at_ms;
}

/* The launcher's own end. The agent goes first: it would report guests that shut down as their
 * owners' doing, and they would stay down. Returns when it has to be called again. */
static uint64_t shutdown_tick(struct launcher *launcher, uint64_t now)
{
    const bool presses = launcher->agent.pidfd < 0 && now >= launcher->button_at_ms;
    uint64_t agent_until;

    for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
        if (guest->fence.state == GUEST_SETTLING && launcher->agent.pidfd >= 0 &&
            now + launcher->settings->shutdown_ms / 2 < launcher->latest_end_ms) {
            /* The agent is saving this guest's memory. The others' time begins afterwards. */
            launcher->stopping_since_ms = now;
            launcher->end_at_ms = min_u64(now + launcher->settings->shutdown_ms + CHILD_PATIENCE_MS,
                                          launcher->latest_end_ms);
        } else if (guest->fence.state != GUEST_RUNNING || guest->console_fd < 0) {
            if (!guest->was_killed) {
                guest_signal(guest, fence_destroy(&guest->fence));
            }
        } else if (presses) {
            /* Without that, a guest that talks would wait for the agent until it is killed. */
            if (launcher->button_at_ms == 0 &&
                launcher_watch(launcher, guest->console_fd) != STATUS_OK) {
                log_event(LOG_WARNING, "console-not-drained", "pid=%d", (int)guest->process.pid);
            }
            guest_press_button(guest);
        }
    }
    if (presses) {
        launcher->button_at_ms = now + SHUTDOWN_BUTTON_MS;
    }
    if (launcher->agent.pidfd < 0) {
        return min_u64(launcher->end_at_ms, launcher->button_at_ms);
    }
    agent_until = launcher->stopping_since_ms + CHILD_PATIENCE_MS;
    if (now < agent_until) {
        return min_u64(launcher->end_at_ms, agent_until);
    }
    child_kill(&launcher->agent);
    return launcher->end_at_ms;
}

static void set_timer(struct launcher *launcher, uint64_t next)
{
    struct itimerspec when = {0};

    for (const struct guest *guest = launcher->guests; guest; guest = guest->next) {
        next = min_u64(next, fence_next_ms(&guest->fence));
    }
    if (next != UINT64_MAX) {
        /* Zero would disarm it. */
        when.it_value.tv_sec = (time_t)(next / 1000);
        when.it_value.tv_nsec = (long)(next % 1000) * 1000000 + 1;
    }
    ASSERT(timerfd_settime(launcher->timer_fd, TFD_TIMER_ABSTIME, &when, NULL) == 0);
}

/* Whatever woke us: deadlines come first. */
static void tick(struct launcher *launcher)
{
    uint64_t now = launcher_now_ms(), next = UINT64_MAX;

    for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
        guest_enforce(guest, fence_tick(&guest->fence, now));
    }
    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        next = min_u64(next, helper_process_tick(helper, now));
    }
    for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
        launcher_tell_fenced(launcher, guest);
    }
    if (launcher->is_stopping) {
        next = min_u64(next, shutdown_tick(launcher, now));
    } else {
        next = min_u64(next, child_tick(launcher, &launcher->agent, now));
        next = min_u64(next, child_tick(launcher, &launcher->port, now));
    }
    set_timer(launcher, next);
}

/* --- events --- */

static void on_signal(struct launcher *launcher)
{
    struct signalfd_siginfo info;

    if (read(launcher->signal_fd, &info, sizeof info) != (ssize_t)sizeof info) {
        return;
    }
    if (info.ssi_signo == GUEST_MEMORY_SIGNAL) {
        guest_memory_reap(WNOHANG);
    } else if (info.ssi_signo == SIGHUP) {
        log_event(LOG_NOTICE, "agent-replaced", "pid=%d", (int)launcher->agent.pid);
        child_replace(&launcher->agent);
        child_replace(&launcher->port);
    } else if (launcher->is_stopping) {
        launcher->end_at_ms = launcher->latest_end_ms = 0;
    } else {
        log_event(LOG_NOTICE, "stopping", "signal=%u", info.ssi_signo);
        launcher->is_stopping = true;
        launcher->stopping_since_ms = launcher_now_ms();
        launcher->end_at_ms = launcher->stopping_since_ms + launcher->settings->shutdown_ms;
        launcher->latest_end_ms = launcher->stopping_since_ms + SHUTDOWN_MAX_MS;
        child_dismiss(&launcher->agent);
    }
}

static void on_guest_event(struct launcher *launcher, int fd)
{
    struct guest *guest = launcher->guests;

    while (guest && fd != guest->process.pidfd && fd != guest->process.output &&
           fd != guest->witness_fd && fd != guest->console_fd) {
        guest = guest->next;
    }
    if (!guest) {
        launcher_collect_helper(launcher, fd);
    } else if (fd == guest->process.pidfd) {
        launcher_collect(launcher, guest);
    } else if (fd == guest->witness_fd) {
        launcher_look(launcher, guest);
    } else if (fd == guest->console_fd) {
        guest_drain_console(guest);
    } else {
        guest_read_output(guest);
    }
}

static void on_event(struct launcher *launcher, const struct epoll_event *event)
{
    int fd = event->data.fd;
    uint64_t count;

    if (fd == launcher->timer_fd) {
        ssize_t ignored = read(fd, &count, sizeof count);

        (void)ignored;
    } else if (fd == launcher->signal_fd) {
        on_signal(launcher);
    } else if (fd == launcher->agent.channel) {
        launcher_read_request(launcher);
    } else if (fd == launcher->agent.pidfd) {
        (void)child_collect(&launcher->agent, launcher_now_ms());
    } else if (fd == launcher->port.pidfd) {
        (void)child_collect(&launcher->port, launcher_now_ms());
    } else {
        on_guest_event(launcher, fd);
        if (event->events & EPOLLHUP) {
            /* QEMU closed its end: nothing more to hear from there. */
            (void)epoll_ctl(launcher->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
        }
    }
}

static enum status launcher_open(struct launcher *launcher)
{
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGHUP);
    (void)sigaddset(&signals, GUEST_MEMORY_SIGNAL);
    if (sigprocmask(SIG_BLOCK, &signals, NULL) != 0 || signal(SIGPIPE, SIG_IGN) == SIG_ERR) {
        return STATUS_IO;
    }
    launcher->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    launcher->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    launcher->signal_fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (launcher->epoll_fd < 0 || launcher->timer_fd < 0 || launcher->signal_fd < 0) {
        return STATUS_IO;
    }
    TRY(launcher_watch(launcher, launcher->timer_fd));
    TRY(launcher_watch(launcher, launcher->signal_fd));
    TRY(channel_message_new(&launcher->message));
    if (launcher->settings->port.arguments[0]) {
        int ends[2];

        /* Both stay here too: what one of the two sends waits for the other's next start. */
        TRY(channel_pair(ends));
        launcher->agent.port_fd = ends[0];
        launcher->port.port_fd = ends[1];
    }
    return STATUS_OK;
}

static void launcher_free(struct launcher *launcher)
{
    /* From here on nobody looks at deadlines: no VM may outlast this, whatever the agent does. */
    for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
        guest_signal(guest, FENCE_KILL);
    }
    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        guest_signal_process(&helper->process, FENCE_KILL);
    }
    child_stop(&launcher->agent, CHILD_PATIENCE_MS);
    while (launcher->guests) {
        launcher_remove_guest(launcher, launcher->guests);
    }
    while (launcher->helpers) {
        struct helper_process *helper = launcher->helpers;

        launcher->helpers = helper->next;
        helper_process_free(helper);
    }
    /* Last: no card is without its filter. */
    child_stop(&launcher->port, CHILD_PATIENCE_MS);
    guest_memory_reap(0);
    channel_message_free(&launcher->message);
    (void)close(launcher->agent.port_fd);
    (void)close(launcher->port.port_fd);
    (void)close(launcher->epoll_fd);
    (void)close(launcher->timer_fd);
    (void)close(launcher->signal_fd);
    free(launcher);
}
DEFINE_OWN_POINTER(launcher, launcher_free)

enum status launcher_run(const struct launcher_settings *settings,
                         const struct grant_verifier *verifier)
{
    OWN(launcher) struct launcher *launcher = calloc(1, sizeof *launcher);

    if (!launcher) {
        return STATUS_NO_MEMORY;
    }
    ASSERT(settings->guest_count_max <= GUESTS_MAX);
    launcher->settings = settings;
    launcher->verifier = verifier;
    launcher->epoll_fd = launcher->timer_fd = launcher->signal_fd = -1;
    child_init(&launcher->agent, &settings->agent, -1);
    child_init(&launcher->port, &settings->port, -1);
    TRY(launcher_open(launcher));
    tick(launcher);
    while (!launcher->is_stopping ||
           ((launcher->guests || launcher->helpers || launcher->agent.pidfd >= 0) &&
            launcher_now_ms() < launcher->end_at_ms)) {
        struct epoll_event event;
        /* One at a time: handling one may end what the next would be about. */
        int count = epoll_wait(launcher->epoll_fd, &event, 1, -1);

        if (count < 0 && errno != EINTR) {
            return STATUS_IO;
        }
        /* A flood of messages must not hold up a deadline. */
        tick(launcher);
        if (count == 1) {
            on_event(launcher, &event);
            tick(launcher);
        }
    }
    return STATUS_OK;
}
