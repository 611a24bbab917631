#include "nodeagent/mark_command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The operator is shown the mount point, so that a mark on the wrong file system is noticed. */
static void mount_point_find(const char *real_path, char ret_path[PATH_MAX])
{
    struct stat own, above;
    char parent[PATH_MAX];

    (void)snprintf(ret_path, PATH_MAX, "%s", real_path);
    while (strcmp(ret_path, "/") != 0) {
        const int length = (int)(strrchr(ret_path, '/') - ret_path);

        (void)snprintf(parent, sizeof parent, "%.*s", length > 0 ? length : 1, ret_path);
        if (stat(ret_path, &own) != 0 || stat(parent, &above) != 0 || own.st_dev != above.st_dev) {
            return;
        }
        memcpy(ret_path, parent, strlen(parent) + 1);
    }
}

bool mark_command_run(const struct storage_directory directories[STORAGE_ROLE_COUNT],
                      const char *path)
{
    char real_path[PATH_MAX], configured[PATH_MAX], mount_point[PATH_MAX];
    bool has_role = false;

    if (!realpath(path, real_path)) {
        (void)fprintf(stderr, "nodeagent: %s: %s; mount or create the directory first\n", path,
                      strerror(errno));
        return false;
    }
    mount_point_find(real_path, mount_point);
    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        const struct storage_directory *directory = &directories[role];

        if (!directory->path || !realpath(directory->path, configured) ||
            strcmp(configured, real_path) != 0) {
            continue;
        }
        if (storage_mark(directory->marked_path) != STATUS_OK) {
            (void)fprintf(stderr,
                          "nodeagent: %s cannot be marked: %s; the agent's user has to be able to "
                          "write there\n",
                          path, strerror(errno));
            return false;
        }
        (void)printf("%s is marked as %s, on the file system mounted at %s\n", directory->path,
                     storage_role_key(role), mount_point);
        has_role = true;
    }
    if (!has_role) {
        (void)fprintf(stderr,
                      "nodeagent: the configuration does not name %s as shared-directory, "
                      "disk-directory or export-directory\n",
                      path);
    }
    return has_role && fflush(stdout) == 0;
}
