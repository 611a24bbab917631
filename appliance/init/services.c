#include "appliance/init/services.h"

#include "appliance/init/run_files.h"
#include "appliance/init/spawn.h"
#include "lib/base/log.h"

#include <signal.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PAUSE_MAX_S = 15,
    STABLE_S = 60,     /* After running this long, a service restarts without the longer pause. */
    LINK_STALL_S = 20, /* A service that stops within a frame must not stop init. */
    STOP_S = 660,      /* This is longer than the launcher's `shutdown-seconds` can be. */
    KILL_S = 10,
    TCD_HALTED = 2,
};

struct service_program {
    const char *arguments[8];
    const char *config; /* It is appended to the arguments, and has to exist. */
    enum privilege privilege;
    bool has_link;
};

static struct service_program program_of(const struct host_services *services,
                                         enum service_kind kind)
{
    static const struct service_program admin = {{"tccp-host"}, NULL, PRIVILEGE_ADMIN, true},
                                        clock = {{"chronyd", "-d", "-U", "-u", "chrony", "-f"},
                                                 ETC(HOST_FILE_CHRONY),
                                                 PRIVILEGE_CLOCK,
                                                 false},
                                        member = {{"tcd", "--config"},
                                                  ETC(HOST_FILE_TCD),
                                                  PRIVILEGE_SERVICE,
                                                  true},
                                        unlock = {{"nodeagent", "--try", "--config"},
                                                  ETC(HOST_FILE_AGENT),
                                                  PRIVILEGE_SERVICE,
                                                  true},
                                        launcher = {{"tccp-launcher", "--config"},
                                                    ETC(HOST_FILE_LAUNCHER),
                                                    PRIVILEGE_LAUNCHER,
                                                    false};

    if (kind != SERVICE_MAIN) {
        return kind == SERVICE_ADMIN ? admin : clock;
    }
    if (services->role == IMAGE_MEMBER) {
        return member;
    }
    return services->is_unlocked ? launcher : unlock;
}

static bool is_configured(const struct host_services *services, enum service_kind kind)
{
    const char *config = program_of(services, kind).config;

    return !config || access(config, F_OK) == 0;
}

struct host_services host_services_new(struct panel *panel, enum image_role role)
{
    struct host_services services = {.panel = panel, .role = role};

    for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
        services.all[kind].link = -1;
    }
    return services;
}

void host_services_drop_link(struct host_services *services, enum service_kind kind)
{
    (void)close(services->all[kind].link);
    services->all[kind].link = -1;
}

static void service_start(struct host_services *services, enum service_kind kind)
{
    const struct timeval stall = {.tv_sec = LINK_STALL_S};
    struct service_program program = program_of(services, kind);
    struct host_service *service = &services->all[kind];
    int link[2] = {-1, -1};
    size_t count = 0;

    while (program.arguments[count]) {
        count++;
    }
    program.arguments[count] = program.config;
    if (program.has_link) {
        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link) != 0) {
            return;
        }
        (void)setsockopt(link[0], SOL_SOCKET, SO_RCVTIMEO, &stall, sizeof stall);
        (void)setsockopt(link[0], SOL_SOCKET, SO_SNDTIMEO, &stall, sizeof stall);
    }
    service->link = link[0];
    service->start_s = uptime_s();
    service->pid = spawn_service(services->panel, program.privilege, program.arguments, link[1]);
    (void)close(link[1]);
    if (service->pid < 0) {
        service->pid = 0;
        host_services_drop_link(services, kind);
    }
}

static void service_ended(struct host_services *services, enum service_kind kind, int status,
                          bool is_volume_mounted)
{
    struct host_service *service = &services->all[kind];
    const bool was_unlocking =
        kind == SERVICE_MAIN && host_services_state(services) == SERVICE_UNLOCKING;
    const bool was_restarted = TAKE(service->is_restarting);

    service->pid = 0;
    host_services_drop_link(services, kind);
    /* A mounted volume is not enough: its label may not have been written yet. */
    if (was_unlocking && status == 0 && is_volume_mounted) {
        services->is_unlocked = true;
        service->pause_s = 0;
        return;
    }
    if (!was_restarted && (!was_unlocking || !WIFEXITED(status))) {
        log_event(LOG_WARNING, "service-ended", "program=%s %s=%d",
                  program_of(services, kind).arguments[0], WIFEXITED(status) ? "status" : "signal",
                  WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    if (kind == SERVICE_MAIN && services->role == IMAGE_MEMBER) {
        services->is_halted = WIFEXITED(status) && WEXITSTATUS(status) == TCD_HALTED;
    }
    service->pause_s =
        uptime_s() - service->start_s > STABLE_S ? 1 : MIN(2 * service->pause_s + 1, PAUSE_MAX_S);
    service->start_s = uptime_s() + service->pause_s;
}

void host_services_tend(struct host_services *services, bool is_volume_mounted, bool may_start_main)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
            if (services->all[kind].pid == pid) {
                service_ended(services, kind, status, is_volume_mounted);
            }
        }
    }
    for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
        if (services->all[kind].pid == 0 && services->all[kind].start_s <= uptime_s() &&
            (kind != SERVICE_MAIN || (may_start_main && !services->is_halted)) &&
            is_configured(services, kind)) {
            service_start(services, kind);
        }
    }
}

void host_services_restart(struct host_services *services, enum service_kind kind)
{
    struct host_service *service = &services->all[kind];

    service->pause_s = 0;
    service->start_s = 0;
    if (service->pid > 0) {
        /* SIGTERM would let `nodeagent --try` exit with 0 although it has not finished. */
        (void)kill(service->pid, SIGKILL);
        service->is_restarting = true;
    }
}

/* A pid of -1 means all processes. */
static void signal_and_wait(struct panel *panel, pid_t pid, int signal_number, unsigned limit_s)
{
    const uint64_t end_s = uptime_s() + limit_s;

    (void)kill(pid, signal_number);
    for (pid_t ended; (ended = waitpid(pid, NULL, WNOHANG)) >= 0 && uptime_s() < end_s;) {
        if (ended == 0) {
            panel_wait(panel, NULL, 0);
        }
    }
}

void host_services_stop(struct host_services *services)
{
    /* This lets tccp-host send its last reply. */
    panel_pause(services->panel, 2);
    for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
        host_services_drop_link(services, kind);
    }
    if (services->all[SERVICE_MAIN].pid > 0) {
        signal_and_wait(services->panel, services->all[SERVICE_MAIN].pid, SIGTERM, STOP_S);
    }
    signal_and_wait(services->panel, -1, SIGKILL, KILL_S);
}

enum service_state host_services_state(const struct host_services *services)
{
    if (services->is_halted) {
        return SERVICE_HALTED;
    }
    if (services->all[SERVICE_MAIN].pid == 0 && !is_configured(services, SERVICE_MAIN)) {
        return SERVICE_UNCONFIGURED;
    }
    return services->role == IMAGE_NODE && !services->is_unlocked ? SERVICE_UNLOCKING
                                                                  : SERVICE_RUNNING;
}
