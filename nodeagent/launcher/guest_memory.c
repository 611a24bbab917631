#include "nodeagent/launcher/guest_memory.h"

#include "lib/base/descriptor.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum status guest_memory_new(uint32_t size_mib, uid_t uid, gid_t gid, int *ret_fd,
                             int *ret_readable_fd)
{
    OWN(fd) int fd = memfd_create("tccp-guest", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    OWN(fd) int readable_fd = -1;

    if (fd >= 0 && ftruncate(fd, (off_t)size_mib << 20) == 0 &&
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0 &&
        fchmod(fd, 0600) == 0) {
        readable_fd = fd_reopen(fd, O_RDONLY);
    }
    /* Last: afterwards not even its maker could open it again without privilege. */
    if (readable_fd < 0 || ((uid != geteuid() || gid != getegid()) && fchown(fd, uid, gid) != 0)) {
        return STATUS_IO;
    }
    *ret_fd = fd_take(&fd);
    *ret_readable_fd = fd_take(&readable_fd);
    return STATUS_OK;
}

void guest_memory_close(int fd)
{
    const long pid = syscall(SYS_clone, CLONE_FILES | GUEST_MEMORY_SIGNAL, 0, 0, 0, 0);

    if (pid == 0) {
        /* A mapping holds the memory, because no descriptor may outlive a launcher that dies. */
        void *page = mmap(NULL, 1, PROT_NONE, MAP_SHARED, fd, 0);

        _exit(close(fd) || close_range(0, ~0U, CLOSE_RANGE_UNSHARE) || munmap(page, 1));
    } else if (pid < 0) {
        fd_close(&fd);
    }
}

void guest_memory_reap(int wait_options)
{
    while (waitpid(-1, NULL, (int)__WCLONE | wait_options) > 0) {
        /* __WCLONE leaves out all other children, because they end with SIGCHLD. */
    }
}

enum status secrets_folder_new(uid_t writer, gid_t reader, int *ret_fd)
{
    OWN(fd) int context = fsopen("tmpfs", FSOPEN_CLOEXEC);
    char uid[16], gid[16];
    int fd = -1;

    if (context < 0) {
        return STATUS_DENIED;
    }
    (void)snprintf(uid, sizeof uid, "%u", (unsigned)writer);
    (void)snprintf(gid, sizeof gid, "%u", (unsigned)reader);
    /* The group's bit in the mode hands the group on to the files. */
    if (fsconfig(context, FSCONFIG_SET_STRING, "size", "1m", 0) == 0 &&
        fsconfig(context, FSCONFIG_SET_STRING, "nr_inodes", "16", 0) == 0 &&
        fsconfig(context, FSCONFIG_SET_STRING, "mode", "2710", 0) == 0 &&
        fsconfig(context, FSCONFIG_SET_STRING, "uid", uid, 0) == 0 &&
        fsconfig(context, FSCONFIG_SET_STRING, "gid", gid, 0) == 0 &&
        fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0) {
        fd = fsmount(context, FSMOUNT_CLOEXEC,
                     MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC);
    }
    *ret_fd = fd;
    return fd >= 0 ? STATUS_OK : STATUS_DENIED;
}

enum status guest_notes_new(size_t size, int *ret_fd)
{
    OWN(fd) int fd = memfd_create("tccp-notes", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0 || ftruncate(fd, (off_t)size) != 0 || fchmod(fd, 0600) != 0 ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0) {
        return STATUS_IO;
    }
    *ret_fd = fd_take(&fd);
    return STATUS_OK;
}
