#include "nodeagent/storage/storage_mark.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BACK "/.."

/* Every user who may enter the storage has to be able to pass through its mark. */
enum { MARK_MODE = 0755 };

void storage_directory_init(struct storage_directory *directory, enum storage_role role,
                            const char *path, const char *storage_name)
{
    static const char *const marks[STORAGE_ROLE_COUNT] = {[STORAGE_SHARED] = ".tccp-shared-",
                                                          [STORAGE_LOCAL] = ".tccp-disks",
                                                          [STORAGE_EXPORTS] = ".tccp-exports"};

    directory->path = path;
    /* A path that is cut off might name another directory. The empty one names none. */
    if (!path || snprintf(directory->marked_path, PATH_MAX, "%s/%s%s" BACK, path, marks[role],
                          role == STORAGE_SHARED ? storage_name : "") >= PATH_MAX) {
        directory->marked_path[0] = '\0';
    }
}

/* A marked path, taken apart. */
struct place {
    int fd; /* of the directory; -1: not open */
    char directory[PATH_MAX];
    const char *mark;
};

static void place_close(struct place *place)
{
    fd_close(&place->fd);
}
DEFINE_OWN_VALUE(place, place_close)

static bool place_open(const char *marked_path, struct place *place)
{
    const size_t length = strlen(marked_path);
    char *slash = NULL;

    if (length > strlen(BACK) && strcmp(marked_path + length - strlen(BACK), BACK) == 0) {
        (void)snprintf(place->directory, PATH_MAX, "%.*s", (int)(length - strlen(BACK)),
                       marked_path);
        slash = strrchr(place->directory, '/');
    }
    if (!slash) {
        errno = EINVAL;
        return false;
    }
    *slash = '\0';
    place->mark = slash + 1;
    place->fd = open(place->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return place->fd >= 0;
}

static bool mark_make(const struct place *place)
{
    struct stat info;

    if (mkdirat(place->fd, place->mark, MARK_MODE) == 0) {
        /* This undoes the umask. Some file systems have no modes. */
        if (fchmodat(place->fd, place->mark, MARK_MODE, AT_SYMLINK_NOFOLLOW) != 0 &&
            errno != EOPNOTSUPP && errno != EPERM && errno != ENOSYS) {
            return false;
        }
        return fsync(place->fd) == 0;
    }
    return errno == EEXIST && fstatat(place->fd, place->mark, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(info.st_mode);
}

enum status storage_mark(const char *marked_path)
{
    OWN(place) struct place place = {.fd = -1};

    return place_open(marked_path, &place) && mark_make(&place) ? STATUS_OK : STATUS_IO;
}

/* The names are those of disk_directory.h and image_overlay.h. */
static bool holds(const struct place *place, const struct known_file *known)
{
    char name[HEX_SIZE(SHA256_SIZE) + sizeof ".18446744073709551615"];
    struct stat info;

    if (known->overlay_generation != 0) {
        (void)snprintf(name, sizeof name, "%s.%" PRIu64, hex_digest(&known->id).text,
                       known->overlay_generation);
    } else {
        (void)snprintf(name, sizeof name, "%s/0.tree", hex_digest(&known->id).text);
    }
    return fstatat(place->fd, name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(info.st_mode);
}

/* One descriptor serves the search and the mark, so an unmount between them marks nothing else. */
static void mark_if_it_holds(const char *marked_path, const struct known_file *known)
{
    OWN(place) struct place place = {.fd = -1};

    if (!place_open(marked_path, &place) || !holds(&place, known)) {
        return;
    }
    if (mark_make(&place)) {
        log_event(LOG_NOTICE, "storage-marked", "directory=\"%s\" holds=%s", place.directory,
                  hex_short(digest_view(&known->id)).text);
    } else {
        log_event(LOG_WARNING, "storage-not-marked", "directory=\"%s\" error=\"%s\"",
                  place.directory, strerror(errno));
    }
}

enum status storage_open(const char *path, const char *what, const struct known_file *known,
                         int *ret_fd, struct refusal *ret_refusal)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0 && errno == ENOENT && known) {
        mark_if_it_holds(path, known);
        fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    /* Customers read this, so it names no path of the host. */
    if (fd < 0) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "%s %s%s", what,
                      errno == ENOENT ? "is not mounted, or has no mark" : "cannot be opened: ",
                      errno == ENOENT ? "" : strerror(errno));
    }
    *ret_fd = fd;
    return STATUS_OK;
}
