#include "lib/checkup/machine.h"

#include "lib/attest/ima.h"
#include "lib/base/descriptor.h"
#include "lib/checkup/process.h"
#include "lib/tpm/tcti.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/timex.h>

enum {
    FREE_MIB_MIN = 1024,
    IMA_LOG_WARNING_SIZE = IMA_LOG_SIZE_MAX / 4 * 3,
    /* The kernel's estimate reaches this when no time daemon corrects the clock. */
    CLOCK_ERROR_US_MAX = 16000000,
};

/* The kernel gives its logs no size, so they have to be read. */
static bool is_larger(const char *path, size_t limit)
{
    OWN(fd) int fd = fd_open_regular(AT_FDCWD, path, O_RDONLY);
    uint8_t buffer[1 << 16];
    size_t size = 0;
    ssize_t count;

    while (fd >= 0 && size <= limit && (count = fd_read_all(fd, buffer, sizeof buffer)) > 0) {
        size += (size_t)count;
    }
    return size > limit;
}

void checkup_kernel(struct checkup *checkup, const struct inspection_source *source,
                    bool is_development)
{
    struct timex clock = {0};

    if (is_larger(source->ima_log_path, IMA_LOG_WARNING_SIZE)) {
        checkup_warning(
            checkup, "ima-log-large",
            CHECKUP_TEXT("the IMA log exceeds %d MiB, and cannot be appraised beyond %d MiB",
                         IMA_LOG_WARNING_SIZE >> 20, IMA_LOG_SIZE_MAX >> 20),
            "exclude files that keep changing from the IMA policy, then drain and reboot this "
            "host");
    }
    if (is_development) {
        return;
    }
    if (access(source->event_log_path, F_OK) != 0) {
        checkup_warning(checkup, "event-log-missing",
                        CHECKUP_TEXT("the firmware's event log %s is missing, so a policy that "
                                     "needs it refuses this host",
                                     source->event_log_path),
                        "boot with UEFI and the TPM enabled, and mount securityfs");
    }
    if (adjtimex(&clock) >= 0 && clock.maxerror >= CLOCK_ERROR_US_MAX) {
        checkup_warning(checkup, "clock-unsynchronized", "the clock is not synchronized",
                        "apt install chrony, and see that `chronyc sources` reaches a server");
    }
}

static const char unusable_fix[] =
    "check the settings tcti and ek-certificate, and see docs/operate/tpms.md";
static const char password_fix[] = "see \"Passwords\" in docs/operate/tpms.md";

bool checkup_tpm_connect(struct checkup *checkup, const char *tcti, struct tpm **ret_tpm)
{
    char error[INSPECTION_ERROR_SIZE] = "";
    const enum status status = inspection_connect(tcti, ret_tpm, error);

    if (status == STATUS_DENIED) {
        checkup_error(checkup, "tpm-password", error, password_fix);
    } else if (status != STATUS_OK) {
        checkup_error(checkup, "tpm-unusable", error, unusable_fix);
    } else if (tpm_times(*ret_tpm).command_ms > TPM_COMMAND_MS_MAX) {
        checkup_error(checkup, "tpm-slow",
                      CHECKUP_TEXT("the TPM takes %u ms for a trivial command, and the limit is %d",
                                   tpm_times(*ret_tpm).command_ms, TPM_COMMAND_MS_MAX),
                      "stop other programs that use it, update its firmware, or use another TPM");
    } else {
        return true;
    }
    return false;
}

void checkup_tpm_owner(struct checkup *checkup, const char *tcti, struct tpm *tpm, bool is_needed)
{
    const enum status status = tpm_require_owner(tpm);
    char error[INSPECTION_ERROR_SIZE];

    if (inspection_failed(tcti, tpm, status, error) != STATUS_DENIED) {
        return;
    }
    if (is_needed) {
        checkup_error(checkup, "tpm-password", error, password_fix);
    } else {
        checkup_warning(checkup, "tpm-password", error, "only members need that hierarchy");
    }
}

void checkup_tpm_key_time(struct checkup *checkup, const struct tpm *tpm)
{
    if (tpm_times(tpm).ek_ms >= TPM_SLOW_EK_MS) {
        checkup_warning(checkup, "tpm-slow-key",
                        CHECKUP_TEXT("the TPM takes %u s to make its endorsement key",
                                     tpm_times(tpm).ek_ms / 1000),
                        "allow that much more time for the host's first start");
    }
}

bool checkup_tpm(struct checkup *checkup, const struct inspection_source *source, bool is_running,
                 struct tpm **ret_tpm, struct tpm_identity *ret_identity)
{
    const char *device = tcti_device(source->tcti);
    char error[INSPECTION_ERROR_SIZE] = "";

    if (device && access(device, F_OK) != 0) {
        checkup_error(checkup, "tpm-missing", CHECKUP_TEXT("there is no TPM at %s", device),
                      "enable the TPM 2.0 in the firmware's setup, or correct the setting tcti");
        return false;
    }
    if (device && access(device, R_OK | W_OK) != 0) {
        checkup_error(checkup, "tpm-denied",
                      CHECKUP_TEXT("the user %s may not use %s", checkup_user(), device),
                      CHECKUP_TEXT("usermod -aG tss %s && chgrp tss %s && chmod g+rw %s",
                                   checkup_user(), device, device));
        return false;
    }
    if ((*source->ek_certificate_path &&
         !checkup_file(checkup, "ek-certificate", source->ek_certificate_path)) ||
        is_running) {
        return false;
    }
    if (!checkup_tpm_connect(checkup, source->tcti, ret_tpm)) {
        return false;
    }
    if (inspection_identify(source, *ret_tpm, ret_identity, error) != STATUS_OK) {
        checkup_error(checkup, "tpm-unusable", error, unusable_fix);
        return false;
    }
    checkup_tpm_key_time(checkup, *ret_tpm);
    return true;
}

/* All units have ProtectHome=yes. */
static bool is_visible_to_services(struct checkup *checkup, const char *key, const char *path)
{
    if (view_begins_with(view_string(path), "/home/") ||
        view_begins_with(view_string(path), "/root/")) {
        checkup_error(
            checkup, "path-hidden",
            CHECKUP_TEXT("%s is in a home directory, which the service cannot see", path),
            CHECKUP_TEXT("move it below /etc/tccp or /srv, and change the setting %s", key));
        return false;
    }
    return true;
}

bool checkup_file(struct checkup *checkup, const char *key, const char *path)
{
    if (!is_visible_to_services(checkup, key, path)) {
        return false;
    }
    if (access(path, R_OK) == 0) {
        return true;
    }
    if (errno == EACCES) {
        checkup_error(
            checkup, "file-denied",
            CHECKUP_TEXT("the user %s may not read %s", checkup_user(), path),
            CHECKUP_TEXT("chmod a+r %s  # the user must also be able to enter its directory",
                         path));
    } else {
        checkup_error(checkup, "file-missing", CHECKUP_TEXT("%s: %s", path, strerror(errno)),
                      CHECKUP_TEXT("copy the file there, or correct the setting %s", key));
    }
    return false;
}

static void owner_report(struct checkup *checkup, const char *directory, const char *path)
{
    checkup_error(
        checkup, "directory-denied",
        CHECKUP_TEXT("the user %s (uid %u) has no access to %s", checkup_user(), geteuid(), path),
        CHECKUP_TEXT(
            "chown -R %s: %s  # on shared storage, first give the user one uid on all nodes",
            checkup_user(), directory));
}

bool checkup_directory(struct checkup *checkup, const char *key, const char *path)
{
    const int error = access(path, R_OK | W_OK | X_OK) == 0 ? 0 : errno;
    struct statvfs space;

    if (!is_visible_to_services(checkup, key, path)) {
        return false;
    }
    if (error == EACCES) {
        owner_report(checkup, path, path);
    } else if (error == EROFS) {
        checkup_error(checkup, "directory-read-only",
                      CHECKUP_TEXT("%s is on a read-only file system", path),
                      "look for disk errors in `dmesg`, then mount it read-write");
    } else if (error != 0) {
        checkup_error(checkup, "directory-missing", CHECKUP_TEXT("%s: %s", path, strerror(error)),
                      CHECKUP_TEXT("mount or create it, or correct the setting %s", key));
    } else if (statvfs(path, &space) == 0 &&
               (space.f_bavail * space.f_frsize) >> 20 < FREE_MIB_MIN) {
        checkup_warning(checkup, "space-low",
                        CHECKUP_TEXT("only %" PRIu64 " MiB are free in %s",
                                     (space.f_bavail * space.f_frsize) >> 20, path),
                        "enlarge the file system, or delete files that are not TCCP's");
    }
    return error == 0;
}

void checkup_state_directory(struct checkup *checkup, const char *path)
{
    const struct dirent *entry;
    DIR *listing;

    if ((access(path, F_OK) != 0 && errno == ENOENT) ||
        !checkup_directory(checkup, "state-directory", path)) {
        return;
    }
    listing = opendir(path);
    if (!listing) {
        return;
    }
    /* Running the daemon once as root, or copying its state as root, leaves such entries. */
    while ((entry = readdir(listing))) {
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0 &&
            faccessat(dirfd(listing), entry->d_name, R_OK, 0) != 0 && errno == EACCES) {
            owner_report(checkup, path, CHECKUP_TEXT("%s/%s", path, entry->d_name));
            break;
        }
    }
    (void)closedir(listing);
}
