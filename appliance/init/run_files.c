#include "appliance/init/run_files.h"

#include "appliance/init/privilege.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEXT_ETC HOST_ETC_DIRECTORY ".next"

enum { WALK_DEPTH = 4 };

typedef int (*walk_step)(const char *path, const struct stat *about, int type, struct FTW *place);

static bool directory_make(const char *path, mode_t mode, uid_t owner)
{
    return (mkdir(path, mode) == 0 || errno == EEXIST) && chown(path, owner, owner) == 0;
}

bool run_files_prepare(void)
{
    return directory_make(HOST_ETC_DIRECTORY, 0755, HOST_NOBODY_UID) &&
           directory_make("/run/tccp", 0750, HOST_SERVICE_UID) &&
           directory_make("/run/evidence", 0750, HOST_SERVICE_UID) &&
           directory_make("/run/chrony", 0750, HOST_CHRONY_UID);
}

static int step_remove(const char *path, UNUSED const struct stat *about, UNUSED int type,
                       UNUSED struct FTW *place)
{
    return remove(path);
}

static int step_share(const char *path, const struct stat *about, UNUSED int type,
                      UNUSED struct FTW *place)
{
    return chmod(path, S_ISDIR(about->st_mode) ? 0750 : 0640);
}

/* Acts with the owner's rights, so that a link which the owner has planted gains nothing. */
static void walk_as(uid_t owner, const char *path, walk_step step)
{
    (void)setfsuid(owner);
    (void)nftw(path, step, WALK_DEPTH, FTW_DEPTH | FTW_PHYS);
    (void)setfsuid(0);
}

static enum status file_write(void *directory, const char *name, struct view content,
                              bool is_private)
{
    const uid_t owner = is_private ? HOST_SERVICE_UID : HOST_NOBODY_UID;
    const char *slash = strchr(name, '/');
    char path[PATH_MAX];
    bool is_written;
    int fd;

    (void)snprintf(path, sizeof path, "%s/%.*s", (const char *)directory,
                   slash ? (int)(slash - name) : 0, name);
    if (!directory_make(path, 0755, HOST_NOBODY_UID)) {
        return STATUS_IO;
    }
    (void)snprintf(path, sizeof path, "%s/%s", (const char *)directory, name);
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_private ? 0400 : 0444);
    is_written = write(fd, content.data, content.size) == (ssize_t)content.size &&
                 fchown(fd, owner, owner) == 0;
    (void)close(fd);
    return is_written ? STATUS_OK : STATUS_IO;
}

enum status run_files_render(struct view config, const struct image_identity *image,
                             const struct dhcp_lease *lease, char *ret_sentence)
{
    walk_as(HOST_NOBODY_UID, NEXT_ETC, step_remove);
    if (!directory_make(NEXT_ETC, 0755, HOST_NOBODY_UID)) {
        return STATUS_IO;
    }
    return host_files_render(config, image, lease, file_write, (char[]){NEXT_ETC}, ret_sentence);
}

enum status run_files_switch(void)
{
    return renameat2(AT_FDCWD, NEXT_ETC, AT_FDCWD, HOST_ETC_DIRECTORY, RENAME_EXCHANGE) == 0
               ? STATUS_OK
               : STATUS_IO;
}

enum status run_files_add(const char *name, struct view content)
{
    return file_write((char[]){HOST_ETC_DIRECTORY}, name, content, false);
}

void run_files_mark_degraded(bool is_degraded)
{
    if (is_degraded) {
        (void)close(open(HOST_DEGRADED_FILE, O_RDONLY | O_CREAT | O_CLOEXEC, 0444));
    } else {
        (void)unlink(HOST_DEGRADED_FILE);
    }
}

void run_files_remove_evidence(void)
{
    walk_as(HOST_SERVICE_UID, HOST_EVIDENCE_DIRECTORY, step_remove);
}

void run_files_share_evidence(void)
{
    walk_as(HOST_SERVICE_UID, HOST_EVIDENCE_DIRECTORY, step_share);
}
