#include "tcd/state/set_aside.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DEPTH_MAX = 16 };

static const char folder[] = "set-aside";

static enum status failed(const char *what, const char *path)
{
    log_event(LOG_ERROR, "not-set-aside", "step=%s path=\"%s\" reason=\"%s\"", what, path,
              strerror(errno));
    return STATUS_IO;
}

static enum status path_of(const char *directory, const char *name, char ret_path[PATH_MAX])
{
    return snprintf(ret_path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX ? STATUS_OK
                                                                             : STATUS_TOO_LARGE;
}

static enum status folder_sync(const char *path)
{
    OWN(fd) int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && fsync(fd) == 0 ? STATUS_OK : failed("sync", path);
}

static int entry_remove(const char *path, const struct stat *about, int type, struct FTW *place)
{
    (void)about;
    (void)type;
    (void)place;
    return remove(path);
}

static enum status tree_remove(const char *path)
{
    return nftw(path, entry_remove, DEPTH_MAX, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT
               ? STATUS_OK
               : failed("remove", path);
}

static enum status entry_move(const char *directory, const char *aside, const char *name)
{
    char from[PATH_MAX], to[PATH_MAX];

    TRY(path_of(directory, name, from));
    TRY(path_of(aside, name, to));
    if (access(to, F_OK) == 0) {
        return tree_remove(from);
    }
    return rename(from, to) == 0 || errno == ENOENT ? STATUS_OK : failed("move", from);
}

/* Sealed seeds: of this epoch, and of those before. */
static enum status seeds_move(const char *directory, const char *aside)
{
    static const char first[] = "seed-";
    enum status status = STATUS_OK;
    DIR *entries = opendir(directory);
    const struct dirent *entry;

    if (!entries) {
        return failed("read", directory);
    }
    while (status == STATUS_OK && (entry = readdir(entries))) {
        if (strncmp(entry->d_name, first, sizeof first - 1) == 0) {
            status = entry_move(directory, aside, entry->d_name);
        }
    }
    (void)closedir(entries);
    return status;
}

enum status set_aside(const char *directory)
{
    char aside[PATH_MAX];

    TRY(path_of(directory, folder, aside));
    if (mkdir(aside, 0700) != 0 && errno != EEXIST) {
        return failed("make", aside);
    }
    /* While "member" is there, whatever else is missing makes this a member that joins again. */
    TRY(entry_move(directory, aside, "raft"));
    TRY(seeds_move(directory, aside));
    TRY(folder_sync(directory));
    TRY(entry_move(directory, aside, "member"));
    TRY(folder_sync(aside));
    return folder_sync(directory);
}

bool set_aside_exists(const char *directory)
{
    char aside[PATH_MAX];

    return path_of(directory, folder, aside) == STATUS_OK && access(aside, F_OK) == 0;
}

void set_aside_drop(const char *directory)
{
    char aside[PATH_MAX];

    if (path_of(directory, folder, aside) == STATUS_OK && tree_remove(aside) == STATUS_OK) {
        log_event(LOG_NOTICE, "set-aside-removed", "folder=\"%s\"", aside);
    }
}
