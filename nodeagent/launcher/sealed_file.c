#include "nodeagent/launcher/sealed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SEALS = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE };

struct descriptor {
    int fd; /* -1: none */
};
static void descriptor_close(struct descriptor *descriptor)
{
    int error = errno;

    if (descriptor->fd >= 0) {
        (void)close(descriptor->fd);
    }
    errno = error;
}
DEFINE_OWN_VALUE(descriptor, descriptor_close)

/* The usual rules leave out what is read on a tmpfs, which somebody may have mounted over the file;
 * they leave out nothing that is mapped to be run. */
static enum status measure_as_program(int fd)
{
    void *mapped = mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE, fd, 0);

    return mapped != MAP_FAILED && munmap(mapped, 1) == 0 ? STATUS_OK : STATUS_IO;
}

static enum status copy(int from, int to, size_t size_max)
{
    size_t size = 0;
    ssize_t count;

    while ((count = sendfile(to, from, NULL, size_max + 1 - size)) > 0) {
        size += (size_t)count;
        if (size > size_max) {
            errno = EFBIG;
            return STATUS_TOO_LARGE;
        }
    }
    return count == 0 ? STATUS_OK : STATUS_IO;
}

enum status sealed_file_new(const char *path, enum sealed_kind kind, size_t size_max, int *ret_fd)
{
    OWN(descriptor) struct descriptor file = {open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)};
    OWN(descriptor) struct descriptor sealed = {-1};
    struct stat about;

    if (file.fd < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    }
    if (fstat(file.fd, &about) != 0) {
        return STATUS_IO;
    }
    if (!S_ISREG(about.st_mode)) {
        errno = EINVAL;
        return STATUS_IO;
    }
    if (kind == SEALED_CODE) {
        TRY(measure_as_program(file.fd));
    }
    sealed.fd = memfd_create("sealed", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (sealed.fd < 0) {
        return STATUS_IO;
    }
    TRY(copy(file.fd, sealed.fd, size_max));
    if (lseek(sealed.fd, 0, SEEK_SET) != 0 || fcntl(sealed.fd, F_ADD_SEALS, SEALS) != 0) {
        return STATUS_IO;
    }
    *ret_fd = sealed.fd;
    sealed.fd = -1;
    return STATUS_OK;
}

int sealed_file_reader(int fd)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return open(path, O_RDONLY | O_CLOEXEC);
}

int sealed_file_draft(int fd, size_t size_max)
{
    struct descriptor draft = {memfd_create("draft", MFD_CLOEXEC | MFD_ALLOW_SEALING)};

    if (draft.fd >= 0 && (copy(fd, draft.fd, size_max) != STATUS_OK ||
                          fcntl(draft.fd, F_ADD_SEALS, SEALS & ~F_SEAL_WRITE) != 0)) {
        descriptor_close(&draft);
        return -1;
    }
    return draft.fd;
}

enum status sealed_file_check(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals >= 0 && (seals & SEALS) == SEALS ? STATUS_OK : STATUS_DENIED;
}
