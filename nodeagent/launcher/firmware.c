#include "nodeagent/launcher/firmware.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/command.h"
#include "nodeagent/launcher/sealed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FIRMWARE_SIZE_MAX = 16 << 20 };

/* Where distributions put them, and QEMU looks: beside the folder that its program lies in. */
static const char *const folders[] = {"share/qemu", "share/seabios", "share/qemu-firmware",
                                      "share/OVMF"};
static const char *const searched[] = {"share", "lib/ipxe"};

/* /usr of /usr/bin/qemu-system-x86_64. */
static int prefix_length(const char *qemu)
{
    const char *end = strrchr(qemu, '/');

    while (end > qemu && *--end != '/') {
    }
    return (int)(end - qemu);
}

static bool locate(const char *qemu, const char *name, char ret_path[PATH_MAX])
{
    for (unsigned i = 0; i < ARRAY_SIZE(folders); i++) {
        (void)snprintf(ret_path, PATH_MAX, "%.*s/%s/%s", prefix_length(qemu), qemu, folders[i],
                       name);
        if (access(ret_path, F_OK) == 0 || errno != ENOENT) {
            return true;
        }
    }
    return false;
}

static enum status find(const char *qemu, const char *name, int *ret_fd)
{
    char path[PATH_MAX];

    return locate(qemu, name, path) ? sealed_file_new(path, SEALED_CODE, FIRMWARE_SIZE_MAX, ret_fd)
                                    : STATUS_NOT_FOUND;
}

unsigned firmware_installed(const char *qemu)
{
    unsigned installed = 1U << FIRMWARE_BIOS;
    char path[PATH_MAX];

    for (enum guest_firmware each = FIRMWARE_UEFI; each < FIRMWARE_COUNT; each++) {
        const struct guest_board board = guest_machine_board(&(struct guest_machine){
            .version = GUEST_VERSION_SETUP, .platform = {each, CPU_HOST, BOARD_Q35_7_2}});

        if (locate(qemu, board.flash_code, path) && locate(qemu, board.flash_variables, path)) {
            installed |= 1U << each;
        }
    }
    return installed;
}

unsigned firmware_guest_version(const char *qemu)
{
    const struct guest_board board =
        guest_machine_board(&(struct guest_machine){.version = GUEST_VERSION_LATEST});
    char path[PATH_MAX];

    return locate(qemu, board.display_rom, path) ? GUEST_VERSION_LATEST : GUEST_VERSION_SETUP;
}

/* By way of a high number: `fd` may be `place` already, and would then be closed on exec. */
static bool put(int fd, int place)
{
    return fd >= 0 && dup2(fcntl(fd, F_DUPFD_CLOEXEC, QEMU_FD_END), place) == place;
}

const char *firmware_add_flash(const char *qemu, const struct guest_board *board)
{
    int fd;

    /* QEMU takes a descriptor only if it was opened as it would open the file. */
    if (board->flash_code && (find(qemu, board->flash_code, &fd) != STATUS_OK ||
                              !put(fd_reopen(fd, O_RDONLY), QEMU_FD_FLASH_CODE))) {
        return board->flash_code;
    }
    if (board->flash_variables &&
        (find(qemu, board->flash_variables, &fd) != STATUS_OK ||
         !put(sealed_file_draft(fd, FIRMWARE_SIZE_MAX), QEMU_FD_FLASH_VARIABLES))) {
        return board->flash_variables;
    }
    return NULL;
}

/* QEMU goes by the name; what is under it is a descriptor. */
static bool link_add(const char *root, const char *name, int fd)
{
    char path[PATH_MAX], target[32];

    (void)snprintf(path, sizeof path, "%s" FIRMWARE_FOLDER "/%s", root, name);
    (void)snprintf(target, sizeof target, "/proc/self/fd/%d", fd);
    return fd >= 0 && symlink(target, path) == 0;
}

static bool hide(const char *qemu, const char *root, const char *folder)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s%.*s/%s", root, prefix_length(qemu), qemu, folder);
    return mount("tmpfs", path, "tmpfs", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC,
                 "mode=755,size=4k") == 0 ||
           errno == ENOENT;
}

static bool rom_add(const char *qemu, const char *root, const char *name, int fd_min)
{
    int fd;
    const enum status status = find(qemu, name, &fd);

    /* The duplicate outlives exec(); the first one does not. */
    return status == STATUS_NOT_FOUND ||
           (status == STATUS_OK && link_add(root, name, fcntl(fd, F_DUPFD, fd_min)));
}

const char *firmware_add(const char *qemu, const struct guest_board *board, const char *root,
                         int fd_min)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s" FIRMWARE_FOLDER, root);
    if (mkdir(path, 0755) != 0) {
        return "directory of the firmware";
    }
    for (size_t i = 0; i < guest_board.firmware_count; i++) {
        if (!rom_add(qemu, root, guest_board.firmware[i], fd_min)) {
            return guest_board.firmware[i];
        }
    }
    if (board->display_rom && !rom_add(qemu, root, board->display_rom, fd_min)) {
        return board->display_rom;
    }
    for (unsigned i = 0; i < ARRAY_SIZE(searched); i++) {
        if (!hide(qemu, root, searched[i])) {
            return searched[i];
        }
    }
    return NULL;
}
