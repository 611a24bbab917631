#include "lib/checkup/process.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The number of fields between the name and the start time in /proc/PID/stat. */
enum { FIELDS_BEFORE_START = 19 };
/* The kernel records both a start and a change with a coarse clock. */
static const double tolerance_s = 0.02;

static double seconds_of(struct timespec time)
{
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

/* Returns the wall-clock time at which the process started, or 0 if it has another name. */
static double start_time(const char *pid, const char *name)
{
    OWN(fd) int fd = open(CHECKUP_TEXT("/proc/%s/stat", pid), O_RDONLY | O_CLOEXEC);
    const struct checkup_text prefix = checkup_format("%s (%s) ", pid, name);
    char line[CHECKUP_TEXT_SIZE] = "";
    struct timespec wall, boot;
    struct view rest;

    if (fd < 0 || read(fd, line, sizeof line - 1) <= 0 ||
        !view_begins_with(view_string(line), prefix.text)) {
        return 0;
    }
    rest = view_string(line + strlen(prefix.text));
    for (int i = 0; i < FIELDS_BEFORE_START; i++) {
        (void)checkup_split(&rest, ' ');
    }
    (void)clock_gettime(CLOCK_BOOTTIME, &boot);
    (void)clock_gettime(CLOCK_REALTIME, &wall);
    return seconds_of(wall) - seconds_of(boot) +
           strtod((const char *)rest.data, NULL) / (double)sysconf(_SC_CLK_TCK);
}

static bool program_is_replaced(const char *pid)
{
    char path[CHECKUP_TEXT_SIZE] = "";

    return readlink(CHECKUP_TEXT("/proc/%s/exe", pid), path, sizeof path - 1) > 0 &&
           strstr(path, " (deleted)");
}

bool checkup_process(struct checkup *checkup, const char *name, const char *config_path,
                     const char *restart)
{
    DIR *processes = opendir("/proc");
    const struct dirent *entry = NULL;
    double started_s = 0;
    struct stat config;

    /* In doubt the daemon runs, and is left alone. */
    if (!processes) {
        return true;
    }
    while (started_s == 0 && (entry = readdir(processes))) {
        const long pid = strtol(entry->d_name, NULL, 10);

        started_s = pid > 0 && pid != getpid() ? start_time(entry->d_name, name) : 0;
    }
    if (entry && program_is_replaced(entry->d_name)) {
        checkup_warning(
            checkup, "restart-pending",
            CHECKUP_TEXT("%s was upgraded, but the previous version is still running", name),
            restart);
    } else if (entry && stat(config_path, &config) == 0 &&
               seconds_of(config.st_mtim) > started_s + tolerance_s) {
        checkup_warning(checkup, "config-not-applied",
                        CHECKUP_TEXT("%s has changed since %s started", config_path, name),
                        restart);
    }
    (void)closedir(processes);
    return started_s != 0;
}

bool checkup_become(struct checkup *checkup, const char *name, bool is_unit)
{
    const struct group *tss = is_unit ? getgrnam("tss") : NULL;
    const struct passwd *user = getpwnam(name);

    if (geteuid() != 0) {
        return true;
    }
    if (!user) {
        checkup_error(checkup, "user-missing", CHECKUP_TEXT("the user %s does not exist", name),
                      "systemd-sysusers");
        return false;
    }
    if (initgroups(name, tss ? tss->gr_gid : user->pw_gid) != 0 || setgid(user->pw_gid) != 0 ||
        setuid(user->pw_uid) != 0) {
        checkup_error(checkup, "check-failed",
                      CHECKUP_TEXT("cannot become the user %s: %s", name, strerror(errno)),
                      "run this with all of root's capabilities");
        return false;
    }
    return true;
}

const char *checkup_user(void)
{
    const struct passwd *user = getpwuid(geteuid());

    return user ? user->pw_name : "USER";
}
