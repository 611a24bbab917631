#include "lib/daemon/file.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static enum status io_failed(const char *operation, const char *path)
{
    const int error = errno;

    log_event(LOG_ERROR, "file-failed", "operation=%s path=\"%s\" error=\"%s\"", operation, path,
              strerror(error));
    errno = error;
    return STATUS_IO;
}

enum status file_read(const char *path, size_t size_max, struct bytes *ret_content)
{
    OWN(fd) int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    OWN(writer) struct writer writer = writer_new(size_max);

    if (file < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : io_failed("open", path);
    }
    return fd_read_rest(file, &writer) == STATUS_OK ? writer_take(&writer, ret_content)
                                                    : io_failed("read", path);
}

static enum status view_write(void *argument, int file)
{
    return fd_write_all(file, *(const struct view *)argument) ? STATUS_OK : STATUS_IO;
}

/* Makes the name durable. */
static enum status folder_sync(const char *path)
{
    OWN(fd) int folder = -1;
    const char *slash = strrchr(path, '/');
    char name[PATH_MAX];

    if (!slash) {
        (void)snprintf(name, sizeof name, ".");
    } else {
        (void)snprintf(name, sizeof name, "%.*s", slash == path ? 1 : (int)(slash - path), path);
    }
    folder = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return folder >= 0 && fsync(folder) == 0 ? STATUS_OK : io_failed("fsync", name);
}

enum status file_replace(const char *path, struct view content)
{
    return file_replace_with(path, view_write, &content);
}

enum status file_replace_with(const char *path, enum status (*fill)(void *argument, int file),
                              void *argument)
{
    OWN(fd) int file = -1;
    char temporary[PATH_MAX];
    enum status status;

    if (snprintf(temporary, sizeof temporary, "%s.new", path) >= (int)sizeof temporary) {
        return STATUS_TOO_LARGE;
    }
    /* Left by a crash; whatever it is, we do not write through it. */
    if (unlink(temporary) != 0 && errno != ENOENT) {
        return io_failed("unlink", temporary);
    }
    file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0) {
        return io_failed("create", temporary);
    }
    status = fill(argument, file);
    if (status == STATUS_IO) {
        status = io_failed("write", temporary);
    }
    if (status == STATUS_OK && fsync(file) != 0) {
        status = io_failed("fsync", temporary);
    }
    if (status == STATUS_OK && rename(temporary, path) != 0) {
        status = io_failed("rename", temporary);
    }
    if (status != STATUS_OK) {
        (void)unlink(temporary);
        return status;
    }
    return folder_sync(path);
}

enum status file_make_folder(const char *path)
{
    if (mkdir(path, 0700) == 0) {
        return folder_sync(path);
    }
    return errno == EEXIST ? STATUS_OK : io_failed("mkdir", path);
}
