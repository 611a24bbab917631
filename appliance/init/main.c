/*
 * tccp-init: process 1 of a closed host, after early.c (docs/internals/closed-hosts.md).
 *
 * Invariant: the kernel is closed before the operator's configuration is parsed, the network is up,
 * or any service runs. A host on which that fails starts nothing. It starts no program that could
 * obtain a key without an IOMMU, or before the image's NTS servers, if any, have set the clock.
 */
#include "appliance/init/iommu.h"
#include "appliance/init/kernel.h"
#include "appliance/init/requests.h"
#include "appliance/init/run_files.h"
#include "appliance/init/spawn.h"
#include "lib/daemon/daemon.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/reboot.h>
#include <sys/signalfd.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

enum { DRIVE_WAIT_S = 60, FAILURE_PAUSE_S = 10, TIME_RETRY_S = 60 };

_Noreturn static void machine_end(struct panel *panel, int how, unsigned pause_s)
{
    sync();
    panel_pause(panel, pause_s);
    (void)reboot(how);
    _exit(1); /* The kernel panics, and that reboots too. */
}

/* Rebooting rather than powering off lets a bad update fall back unattended. */
_Noreturn static void boot_fail(struct panel *panel, const char *step, const char *error)
{
    log_event(LOG_ERROR, "boot-failed", "step=\"%s\" error=\"%s\"", step, error);
    machine_end(panel, RB_AUTOBOOT, FAILURE_PAUSE_S);
}

static void image_read(struct closed_host *host)
{
    char os_release[1024], command_line[4096];
    struct init_status *status = &host->status;

    if (image_identity_parse(kernel_file_read(HOST_RELEASE_FILE, os_release, sizeof os_release),
                             kernel_file_read("/proc/cmdline", command_line, sizeof command_line),
                             &status->image) != STATUS_OK) {
        boot_fail(host->panel, "reading the command line", "it is not that of a closed host");
    }
    status->awaits_time = status->image.nts.count > 0;
    status->was_clock_behind = time(NULL) < (time_t)status->image.time_s;
    if (status->was_clock_behind &&
        clock_settime(CLOCK_REALTIME, &(struct timespec){(time_t)status->image.time_s, 0}) != 0) {
        boot_fail(host->panel, "setting the clock", strerror(errno));
    }
}

/* Controllers find their drives in the background, and a drive may need another driver. */
static void drive_wait(struct closed_host *host)
{
    const uint64_t end_s = uptime_s() + DRIVE_WAIT_S;

    kernel_load_drivers(host->panel);
    while (boot_slots_open(&host->slots) != STATUS_OK) {
        if (uptime_s() > end_s) {
            boot_fail(host->panel, "finding the boot drive",
                      "it was not made by `tccpctl host image`, or this image lacks its driver");
        }
        panel_pause(host->panel, 1);
        kernel_load_drivers(host->panel);
    }
}

static void config_apply(struct closed_host *host)
{
    static const char network[] = ETC(HOST_FILE_NETWORK);
    OWN(bytes) struct bytes config = {0};
    char *fault = host->status.fault, why[INIT_SENTENCE_SIZE] = "it is missing or damaged";

    if (drive_record_read(host->slots.drive.fd, DRIVE_RECORD_CONFIG, &config) != STATUS_OK ||
        run_files_render(bytes_view(&config), &host->status.image, why) != STATUS_OK ||
        run_files_switch() != STATUS_OK) {
        (void)snprintf(fault, INIT_SENTENCE_SIZE,
                       "the configuration on the drive cannot be used: %.400s", why);
    } else if (spawn_tool(host->panel, PRIVILEGE_NETWORK,
                          SPAWN_ARGUMENTS("ip", "-force", "-batch", network), -1) != 0) {
        (void)snprintf(fault, INIT_SENTENCE_SIZE,
                       "a part of the network could not be set up; the log has the error from ip");
    }
    if (fault[0]) {
        log_event(LOG_ERROR, "configuration-failed", "text=\"%s\"", fault);
    }
}

static void boot(struct closed_host *host)
{
    const struct image_identity *image = &host->status.image;
    const char *failed;

    image_read(host);
    drive_wait(host);
    if (host->slots.has_missed_trial) {
        log_event(LOG_WARNING, "trial-missed", "text=\"the new image did not start; rebooting\"");
        machine_end(host->panel, RB_AUTOBOOT, 1);
    }
    panel_attach(host->panel);
    if (!run_files_prepare() ||
        !crypt_volume_open(host->panel, &host->slots.drive, &host->volume)) {
        boot_fail(host->panel, "preparing /run and the volume", strerror(errno));
    }
    if ((failed = kernel_close(host->volume.device))) {
        boot_fail(host->panel, failed, strerror(errno));
    }
    log_event(LOG_NOTICE, "booted", "role=%s version=%s slot=%u trial=%s",
              image_role_name(image->role), image->version, host->slots.running,
              host->slots.is_on_trial ? "yes" : "no");
    iommu_check(PCI_DEVICES_DIRECTORY, host->status.iommu_fault);
    config_apply(host);
    host->services = host_services_new(host->panel, image->role);
}

static int child_signals_open(void)
{
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

/*
 * The kernel boots with STA_UNSYNC. chronyd clears it only after it has corrected the clock, and
 * only if the remaining error is below 16 seconds. Once is enough: the clock's rate is bounded, and
 * an outage of the time servers must not stop VMs.
 */
static void time_check(struct closed_host *host)
{
    struct timex clock = {0};

    if (adjtimex(&clock) >= 0 && !(clock.status & STA_UNSYNC)) {
        host->status.awaits_time = host->status.was_clock_behind = false;
        log_event(LOG_NOTICE, "clock-synchronized", "servers=%s", host->status.image.nts.list);
    } else if (uptime_s() >= host->services.all[SERVICE_CLOCK].start_s + TIME_RETRY_S) {
        /* chronyd's own pauses between attempts grow to days. */
        host_services_restart(&host->services, SERVICE_CLOCK);
    }
}

static void serve(struct closed_host *host)
{
    const int signals = child_signals_open();

    while (host->ending == ENDING_NONE) {
        struct pollfd fds[SERVICE_KIND_COUNT + 1] = {[SERVICE_KIND_COUNT] = {signals, POLLIN, 0}};
        struct signalfd_siginfo ignored;

        (void)!read(signals, &ignored, sizeof ignored);
        host_services_tend(&host->services, host->volume.is_mounted,
                           !host->status.iommu_fault[0] && !host->status.awaits_time);
        if (host->status.awaits_time) {
            time_check(host);
        }
        for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
            fds[kind] = (struct pollfd){host->services.all[kind].link, POLLIN, 0};
        }
        panel_wait(host->panel, fds, ARRAY_SIZE(fds));
        if (panel_was_button_pressed(host->panel)) {
            host->ending = ENDING_POWEROFF;
        } else if (host->slots.is_on_trial && uptime_s() >= INIT_TRIAL_S) {
            log_event(LOG_WARNING, "trial-ended", "text=\"returning to the previous image\"");
            host->ending = ENDING_REBOOT;
        }
        for (enum service_kind kind = 0; kind < SERVICE_KIND_COUNT; kind++) {
            if (fds[kind].revents && host->ending == ENDING_NONE) {
                init_request_serve(host, kind);
            }
        }
    }
}

static enum status wipe(int drive)
{
    TRY(drive_record_write(drive, DRIVE_RECORD_SEED, (struct view){0}));
    return drive_record_write(drive, DRIVE_RECORD_LABEL, (struct view){0});
}

int main(void)
{
    struct closed_host host = {0};

    if (getpid() != 1 || !(host.panel = panel_open())) {
        (void)fprintf(stderr, "tccp-init runs only as the first process of a closed host\n");
        return 1;
    }
    daemon_log_start(LOG_INFO);
    (void)reboot(RB_DISABLE_CAD); /* Ctrl-Alt-Del would reset the host at once. */
    boot(&host);
    serve(&host);
    log_event(LOG_NOTICE, "shutting-down", "reboots=%s",
              host.ending == ENDING_POWEROFF ? "no" : "yes");
    host_services_stop(&host.services);
    (void)crypt_volume_unmount(&host.volume);
    if (host.ending == ENDING_WIPE && wipe(host.slots.drive.fd) != STATUS_OK) {
        log_event(LOG_ERROR, "wipe-failed", "text=\"the drive cannot be written\"");
    }
    machine_end(host.panel, host.ending == ENDING_POWEROFF ? RB_POWER_OFF : RB_AUTOBOOT, 1);
}
