#include "nodeagent/launcher/sealed_file.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

enum { SEALS = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE };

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
    OWN(fd) int file = fd_open_regular(AT_FDCWD, path, O_RDONLY);
    OWN(fd) int sealed = -1;

    if (file < 0) {
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    }
    if (kind == SEALED_CODE) {
        TRY(measure_as_program(file));
    }
    sealed = memfd_create("sealed", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (sealed < 0) {
        return STATUS_IO;
    }
    TRY(copy(file, sealed, size_max));
    if (lseek(sealed, 0, SEEK_SET) != 0 || fcntl(sealed, F_ADD_SEALS, SEALS) != 0) {
        return STATUS_IO;
    }
    *ret_fd = fd_take(&sealed);
    return STATUS_OK;
}

int sealed_file_draft(int fd, size_t size_max)
{
    int draft = memfd_create("draft", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (draft >= 0 && (copy(fd, draft, size_max) != STATUS_OK ||
                       fcntl(draft, F_ADD_SEALS, SEALS & ~F_SEAL_WRITE) != 0)) {
        fd_close(&draft);
    }
    return draft;
}

enum status sealed_file_check(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals >= 0 && (seals & SEALS) == SEALS ? STATUS_OK : STATUS_DENIED;
}
