/*
 * The initrd's /init, the first process of a closed host. It mounts the root file system that the
 * initrd carries, lets IMA run nothing else, and becomes tccp-init. It is static and reads only
 * measured files.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { DATA_ONLY = MS_NOSUID | MS_NODEV | MS_NOEXEC, FAILURE_PAUSE_S = 10, COPY_STEP = 1 << 26 };

/* A host that cannot be closed starts nothing. It reboots, so that a bad update falls back. */
static void require(bool has_worked, const char *step)
{
    static const char *const consoles[] = {"/dev/ttyS0", "/dev/tty1"};
    const int error = errno;

    if (has_worked) {
        return;
    }
    for (size_t i = 0; i < sizeof consoles / sizeof *consoles; i++) {
        (void)dprintf(open(consoles[i], O_WRONLY | O_NOCTTY | O_NONBLOCK),
                      "init: boot-failed step=\"%s\" error=\"%s\"\n", step, strerror(error));
    }
    (void)sleep(FAILURE_PAUSE_S);
    (void)reboot(RB_AUTOBOOT);
    _exit(1);
}

static void modules_load(void)
{
    FILE *order = fopen("/modules/order", "re");
    char path[256];

    require(order, "/modules/order");
    while (fscanf(order, "%255s", path) == 1) {
        const int module = open(path, O_RDONLY | O_CLOEXEC);

        /* A module for a feature that this CPU lacks has a generic substitute. */
        require(syscall(SYS_finit_module, module, "", 0) == 0 || errno == ENODEV, path);
        (void)close(module);
    }
    (void)fclose(order);
}

static void file_move(const char *path, int destination)
{
    const int source = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t sent;

    do {
        sent = sendfile(destination, source, NULL, COPY_STEP);
    } while (sent > 0);
    require(sent == 0 && close(source) == 0 && unlink(path) == 0, path);
}

/* No capability lets a process write to sealed memory, so the root stays as it was measured. */
static void root_mount(void)
{
    const int memory = memfd_create("root", MFD_ALLOW_SEALING | MFD_CLOEXEC);
    const int device = open("/dev/loop0", O_RDONLY | O_CLOEXEC);
    const struct loop_config loop = {.fd = (unsigned)memory, .info.lo_flags = LO_FLAGS_READ_ONLY};

    file_move("/root.erofs", memory);
    require(fcntl(memory, F_ADD_SEALS, F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE) ==
                0,
            "sealing the root");
    require(ioctl(device, LOOP_CONFIGURE, &loop) == 0, "/dev/loop0");
    require(mount("/dev/loop0", "/new", "erofs", MS_RDONLY | MS_NOSUID | MS_NODEV, "") == 0,
            "mounting the root");
}

static void root_enter(void)
{
    /* /run belongs to a user without processes, so that being root is not enough to write there. */
    static const struct {
        const char *type, *path, *options;
    } mounts[] = {
        {"proc", "/new/proc", ""},
        {"sysfs", "/new/sys", ""},
        {"securityfs", "/new/sys/kernel/security", ""},
        {"tmpfs", "/new/run", "mode=755,uid=65534,gid=65534,size=128m"},
    };

    for (size_t i = 0; i < sizeof mounts / sizeof *mounts; i++) {
        require(mount(mounts[i].type, mounts[i].path, mounts[i].type, DATA_ONLY,
                      mounts[i].options) == 0,
                mounts[i].path);
    }
    file_move("/os-release", open("/new/run/tccp-release", O_WRONLY | O_CREAT | O_CLOEXEC, 0444));
    require(chdir("/new") == 0 && mount("/dev", "dev", NULL, MS_MOVE, NULL) == 0 &&
                mount(".", "/", NULL, MS_MOVE, NULL) == 0 && chroot(".") == 0,
            "entering the root");
}

/* The kernel accepts rules only once, and they take effect when the file is closed. */
static void ima_rules_load(void)
{
    static const char rules[] = "/etc/ima/ima-policy";
    const int policy = open("/sys/kernel/security/ima/policy", O_WRONLY | O_CLOEXEC);

    require(write(policy, rules, strlen(rules)) > 0 && close(policy) == 0, rules);
}

int main(void)
{
    int null;

    require(mount("devtmpfs", "/dev", "devtmpfs", MS_NOSUID | MS_NOEXEC, "") == 0, "/dev");
    /* A kernel without a console starts init without the standard descriptors. */
    null = open("/dev/null", O_RDWR);
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        require(dup2(null, fd) == fd, "/dev/null");
    }
    modules_load();
    root_mount();
    root_enter();
    ima_rules_load();
    (void)execle("/usr/sbin/tccp-init", "tccp-init", NULL, (char *[]){NULL});
    require(false, "/usr/sbin/tccp-init");
    return 1;
}
