/*
 * tccp-init: process 1 of a closed host, after early.c (docs/internals/closed-hosts.md).
 *
 * Invariant: the kernel is closed before the operator's configuration is parsed, the network is up,
 * or any service runs. A host on which that fails starts nothing. It starts no program that could
 * obtain a key without an IOMMU, or before the image's NTS servers, if any, have set the clock. The
 * same holds unless the firmware will clear the memory after a reset, or the image says that it
 * does not require this. A diagnostic image never starts such a program.
 */
#include "appliance/init/iommu.h"
#include "appliance/init/kernel.h"
#include "appliance/init/kernel_log.h"
#include "appliance/init/memory_reset.h"
#include "appliance/init/requests.h"
#include "appliance/init/run_files.h"
#include "appliance/init/secure_boot.h"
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

enum { DRIVE_WAIT_S = 60, PARTNER_WAIT_S = 30, FAILURE_PAUSE_S = 10, TIME_RETRY_S = 60 };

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
    struct drive_errors ignored[DRIVE_ERRORS_COUNT_MAX] = {0};

    /* A driver may have said why it has found no drive. */
    kernel_log_read(kernel_log_open(), ignored);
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
    uint64_t start_s;

    kernel_load_drivers(host->panel);
    if (boot_slots_open(&host->slots) != STATUS_OK) {
        boot_fail(host->panel, "finding the boot drive",
                  "the firmware has not started this image from a partition");
    }
    start_s = uptime_s();
    while (drive_set_open("", host->slots.booted, uptime_s() < start_s + PARTNER_WAIT_S,
                          &host->drives) != STATUS_OK) {
        if (uptime_s() > start_s + DRIVE_WAIT_S) {
            boot_fail(host->panel, "finding the boot drive",
                      "it was not made by `tccpctl host image`, or this image lacks its driver");
        }
        panel_pause(host->panel, 1);
        kernel_load_drivers(host->panel);
    }
    boot_slots_attach(&host->slots, &host->drives);
}

static void keys_enroll(struct closed_host *host, struct view keys)
{
    const char *failed = secure_boot_enroll(host->slots.variables, keys);

    if (!failed) {
        log_event(LOG_NOTICE, "keys-enrolled", "text=\"rebooting with Secure Boot\"");
        machine_end(host->panel, RB_AUTOBOOT, 1);
    }
    (void)snprintf(host->status.fault, INIT_SENTENCE_SIZE,
                   "the Secure Boot key could not be enrolled, because %s failed; add its "
                   "certificate to db in the firmware's setup",
                   failed);
}

static void config_apply(struct closed_host *host, bool is_in_setup_mode)
{
    struct init_status *status = &host->status;
    char *fault = status->fault, why[INIT_SENTENCE_SIZE] = "it is missing or damaged";
    struct setting_fault setting_fault;
    struct host_settings settings;

    if (drive_set_read(&host->drives, DRIVE_RECORD_CONFIG, &host->config) != STATUS_OK ||
        run_files_render(bytes_view(&host->config), &status->image, NULL, why) != STATUS_OK ||
        run_files_switch() != STATUS_OK ||
        host_settings_parse(bytes_view(&host->config), status->image.role, &settings,
                            &setting_fault) != STATUS_OK) {
        (void)snprintf(fault, INIT_SENTENCE_SIZE,
                       "the configuration on the drive cannot be used: %.400s", why);
    } else {
        if (is_in_setup_mode && settings.counts[SETTING_SECURE_BOOT_KEYS] > 0) {
            keys_enroll(host, host_settings_value(&settings, SETTING_SECURE_BOOT_KEYS, 0));
        }
        if (!booted_network_start(&host->network, host->panel, &settings)) {
            (void)snprintf(
                fault, INIT_SENTENCE_SIZE,
                "a part of the network could not be set up; the log has the error from ip");
        }
        (void)snprintf(status->dhcp_interface, sizeof status->dhcp_interface, "%s",
                       booted_network_dhcp_interface(&host->network));
        drive_set_configure(&host->drives, &settings);
    }
    if (fault[0]) {
        log_event(LOG_ERROR, "configuration-failed", "text=\"%s\"", fault);
    }
}

static void boot(struct closed_host *host)
{
    const struct image_identity *image = &host->status.image;
    bool is_in_setup_mode;
    const char *failed;

    image_read(host);
    drive_wait(host);
    if (host->slots.has_missed_trial) {
        log_event(LOG_WARNING, "trial-missed", "text=\"the new image did not start; rebooting\"");
        machine_end(host->panel, RB_AUTOBOOT, 1);
    }
    panel_attach(host->panel);
    is_in_setup_mode = secure_boot_unlock(host->slots.variables);
    host->status.reset_clears_memory = memory_reset_request(host->slots.variables);
    host->kernel_log = kernel_log_open();
    if (!run_files_prepare() ||
        !volume_mirror_open(&host->drives.volume, drive_set_volume_size(&host->drives)) ||
        !crypt_volume_open(host->panel, &host->drives.volume, &host->volume)) {
        boot_fail(host->panel, "preparing /run and the volume", strerror(errno));
    }
    if ((failed = kernel_close(host->volume.device))) {
        boot_fail(host->panel, failed, strerror(errno));
    }
    log_event(LOG_NOTICE, "booted", "role=%s version=%s slot=%u trial=%s",
              image_role_name(image->role), image->version, host->slots.running,
              host->slots.is_on_trial ? "yes" : "no");
    if (host->slots.is_outdated) {
        (void)snprintf(host->status.fault, INIT_SENTENCE_SIZE,
                       "the firmware has booted an outdated drive of the mirror; pull it, or let "
                       "it be rebuilt, and then run `tccpctl host reboot`");
    }
    iommu_check(PCI_DEVICES_DIRECTORY, host->status.iommu_fault);
    config_apply(host, is_in_setup_mode);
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

static void hardware_tend(struct closed_host *host)
{
    enum mirror_state state;

    kernel_log_read(host->kernel_log, host->status.drive_errors);
    drive_set_tend(&host->drives);
    state = drive_set_status(&host->drives).state;
    run_files_mark_degraded(state == MIRROR_DEGRADED || state == MIRROR_REBUILDING);
}

static bool may_obtain_keys(const struct init_status *status)
{
    return !status->iommu_fault[0] && !init_status_has_reset_fault(status) &&
           !status->awaits_time && !status->image.is_diagnostic;
}

static void serve(struct closed_host *host)
{
    const int signals = child_signals_open();
    uint64_t tended_s = 0;

    while (host->ending == ENDING_NONE) {
        struct pollfd fds[SERVICE_KIND_COUNT + 1] = {[SERVICE_KIND_COUNT] = {signals, POLLIN, 0}};
        struct signalfd_siginfo ignored;

        (void)!read(signals, &ignored, sizeof ignored);
        if (tended_s != uptime_s()) {
            hardware_tend(host);
            tended_s = uptime_s();
        }
        host_services_tend(&host->services, host->volume.is_mounted,
                           may_obtain_keys(&host->status));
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
    /* A drive may have failed during the last writes. */
    drive_set_tend(&host.drives);
    if (host.ending == ENDING_WIPE && drive_set_wipe(&host.drives) != STATUS_OK) {
        log_event(LOG_ERROR, "wipe-failed", "text=\"the drive cannot be written\"");
    }
    machine_end(host.panel, host.ending == ENDING_POWEROFF ? RB_POWER_OFF : RB_AUTOBOOT, 1);
}
