#include "lib/client/base/files.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Up to size_max + 1 bytes into `data`. */
static enum exit_code read_all(const struct client_context *client, const char *path, int fd,
                               uint8_t *data, size_t size_max, size_t *ret_size)
{
    const ssize_t size = fd_read_all(fd, data, size_max + 1);

    if (size < 0) {
        return client_fail_errno(client, "read", path);
    }
    if ((size_t)size > size_max) {
        return client_fail(client, EXIT_FAILED, "", "%s is larger than %zu bytes", path, size_max);
    }
    *ret_size = (size_t)size;
    return EXIT_DONE;
}

static int file_open(const char *path)
{
    return strcmp(path, "-") == 0 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                  : open(path, O_RDONLY | O_CLOEXEC);
}

enum exit_code file_load(const struct client_context *client, const char *path, size_t size_max,
                         struct bytes *ret_content)
{
    OWN(fd) int file = file_open(path);
    OWN(bytes) struct bytes content = {0};

    if (file < 0) {
        return client_fail_errno(client, "open", path);
    }
    content.data = malloc(size_max + 1);
    if (!content.data) {
        return client_fail_status(client, "read a file", STATUS_NO_MEMORY);
    }
    CLIENT_TRY(read_all(client, path, file, content.data, size_max, &content.size));
    *ret_content = TAKE(content);
    return EXIT_DONE;
}

enum exit_code file_load_text(const struct client_context *client, const char *path,
                              size_t size_max, struct bytes *ret_text)
{
    OWN(bytes) struct bytes saved = {0};
    struct text_error error;

    CLIENT_TRY(file_load(client, path, size_max, &saved));
    return plain_text_decode(bytes_view(&saved), ret_text, &error) == STATUS_OK
               ? EXIT_DONE
               : client_fail_text(client, path, &error);
}

/* A passphrase has no shape to recognize it by, so only what is evidently a path is repeated. */
static bool is_evidently_path(const char *path)
{
    static const char *const endings[] = {".key", ".pub", ".pem", ".txt"};
    const char *ending = strrchr(path, '.') ?: "";
    char directory[PATH_MAX];

    for (size_t i = 0; i < ARRAY_SIZE(endings); i++) {
        if (view_begins_with(view_string(ending), endings[i])) {
            return true;
        }
    }
    path_beside(path, "", sizeof directory, directory);
    return file_exists(path) || strncmp(path, "~/", 2) == 0 ||
           view_begins_with(view_string(path), "$TCCP_") ||
           (directory[strspn(directory, "/")] && file_exists(directory));
}

enum exit_code file_load_secret(const struct client_context *client, const char *path,
                                struct secret *ret_content)
{
    OWN(fd) int file = file_open(path);
    OWN(secret) struct secret content = {0}, exact = {0};
    size_t size = 0;

    if (file < 0) {
        const int error = errno;
        const bool is_path = error == EACCES || is_evidently_path(path);

        errno = error;
        return client_fail_errno(client, "open",
                                 is_path ? path
                                         : "the file of a key or passphrase (its name is not "
                                           "shown, in case it is the secret itself)");
    }
    CLIENT_TRY(client_check(client, "read a file", secret_new(SECRET_SIZE_MAX, &content)));
    CLIENT_TRY(read_all(client, path, file, content.data, SECRET_SIZE_MAX - 1, &size));
    if (size == 0) {
        return client_fail(client, EXIT_FAILED, "", "%s is empty", path);
    }
    CLIENT_TRY(client_check(client, "read a file",
                            secret_copy((struct view){content.data, size}, &exact)));
    *ret_content = TAKE(exact);
    return EXIT_DONE;
}

bool file_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

enum exit_code path_extend(const struct client_context *client, const char *path,
                           const char *suffix, char ret_path[PATH_MAX])
{
    return snprintf(ret_path, PATH_MAX, "%s%s", path, suffix) < PATH_MAX
               ? EXIT_DONE
               : client_fail_usage(client, "the path %s is too long", path);
}

void path_beside(const char *path, const char *name, size_t size, char *ret_path)
{
    const char *slash = strrchr(path, '/');
    int folder = slash ? (int)(slash - path) + 1 : 0;

    (void)snprintf(ret_path, size, "%.*s%s", folder, path, name);
}

/* False leaves the reason in errno. */
static bool write_atomically(const char *path, mode_t mode, struct view content, bool may_exist)
{
    char temporary[PATH_MAX], folder[PATH_MAX];
    OWN(fd) int file = -1;
    OWN(fd) int parent = -1;
    bool done;

    if (snprintf(temporary, sizeof temporary, "%s.%ld.new", path, (long)gettid()) >=
        (int)sizeof temporary) {
        errno = ENAMETOOLONG;
        return false;
    }
    path_beside(path, ".", sizeof folder, folder);
    file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, mode);
    if (file < 0) {
        return false;
    }
    done = fd_write_all(file, content) && fsync(file) == 0;
    /* link() fails where the name exists already: no check that could be outrun. */
    done = done && (may_exist ? rename(temporary, path) == 0 : link(temporary, path) == 0);
    if (!done || !may_exist) {
        int saved = errno;

        (void)unlink(temporary);
        errno = saved;
    }
    if (!done) {
        return false;
    }
    parent = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return parent >= 0 && fsync(parent) == 0;
}

static enum exit_code write_file(const struct client_context *client, const char *path, mode_t mode,
                                 struct view content, bool may_exist)
{
    struct stat info;

    if (may_exist && stat(path, &info) == 0 && !S_ISREG(info.st_mode)) {
        return client_fail(client, EXIT_FAILED, "name a file",
                           "cannot write %s: it is a directory, a device or a pipe", path);
    }
    return write_atomically(path, mode, content, may_exist)
               ? EXIT_DONE
               : client_fail_errno(client, "write", path);
}

bool file_try_store(const char *path, mode_t mode, struct view content)
{
    return write_atomically(path, mode, content, true);
}

enum exit_code file_store(const struct client_context *client, const char *path, mode_t mode,
                          struct view content)
{
    return write_file(client, path, mode, content, true);
}

enum exit_code file_store_message(const struct client_context *client, const char *path,
                                  const ProtobufCMessageDescriptor *kind, struct view content)
{
    enum { PRESENT_SIZE_MAX = 256 << 20 };
    OWN(bytes) struct bytes present = {0};
    struct stat info;

    if (strcmp(path, "-") != 0 && stat(path, &info) == 0 && S_ISREG(info.st_mode) &&
        info.st_size > 0) {
        ProtobufCMessage *older;

        CLIENT_TRY(file_load(client, path, PRESENT_SIZE_MAX, &present));
        older = protobuf_unpack_strict(kind, bytes_view(&present), present.size);
        if (!older) {
            return client_fail(
                client, EXIT_FAILED, "name another file, or remove this one",
                "cannot write %s: it exists already, and is a different kind of file", path);
        }
        protobuf_c_message_free_unpacked(older, NULL);
    }
    return file_store(client, path, 0644, content);
}

enum exit_code file_create(const struct client_context *client, const char *path, mode_t mode,
                           struct view content)
{
    return write_file(client, path, mode, content, false);
}

enum exit_code file_rewrite(const struct client_context *client, const char *path,
                            struct view content)
{
    char target[PATH_MAX];
    struct stat info;

    return realpath(path, target) && stat(target, &info) == 0
               ? file_store(client, target, info.st_mode & 0777, content)
               : file_create(client, path, 0644, content);
}

enum exit_code folder_make(const struct client_context *client, const char *path)
{
    return mkdir(path, 0700) == 0 || errno == EEXIST
               ? EXIT_DONE
               : client_fail_errno(client, "create the directory", path);
}

void folders_make(const char *path)
{
    char folder[PATH_MAX];

    (void)snprintf(folder, sizeof folder, "%s", path);
    for (char *at = strchr(folder + 1, '/'); at; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(folder, 0700);
        *at = '/';
    }
}

int file_open_regular(const char *path)
{
    return fd_open_regular(AT_FDCWD, path, O_RDONLY);
}

/* Where the file system lacks O_TMPFILE, the name is gone before the first byte comes. */
int file_open_scratch(const char *directory)
{
    OWN(fd) int fd = open(directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    char path[PATH_MAX + sizeof "/scratch"];

    if (fd >= 0) {
        return fd_take(&fd);
    }
    (void)snprintf(path, sizeof path, "%s/scratch", directory);
    fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && unlink(path) == 0 ? fd_take(&fd) : -1;
}

enum status file_read_at(int directory, const char *name, size_t size_max,
                         struct bytes *ret_content)
{
    OWN(writer) struct writer content = writer_new(size_max);
    OWN(fd) int fd = fd_open_regular(directory, name, O_RDONLY);

    if (fd < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    }
    TRY(fd_read_rest(fd, &content));
    return writer_take(&content, ret_content);
}
