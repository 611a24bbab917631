#include "appliance/init/kernel.h"

#include "appliance/init/spawn.h"
#include "lib/appliance/init_link.h"
#include "lib/tpm/host_evidence.h"

#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAME_COUNT_MAX = 2048, FILE_SIZE_MAX = 4096, OPEN_FILES_MAX = 65536 };

struct view kernel_file_read(const char *path, char *buffer, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t length = read(fd, buffer, size - 1);

    (void)close(fd);
    buffer[length > 0 ? length : 0] = '\0';
    return view_string(buffer);
}

/* Names of modules and aliases of devices, each once. */
struct module_names {
    size_t count;
    char *names[NAME_COUNT_MAX];
};

static void names_add(struct module_names *list, const char *path)
{
    char text[FILE_SIZE_MAX], *rest;

    (void)kernel_file_read(path, text, sizeof text);
    for (char *name = strtok_r(text, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest)) {
        size_t i = 0;

        while (i < list->count && strcmp(list->names[i], name) != 0) {
            i++;
        }
        if (i == list->count && i < NAME_COUNT_MAX && (list->names[i] = strdup(name))) {
            list->count++;
        }
    }
}

void kernel_load_drivers(struct panel *panel)
{
    struct module_names list = {0};

    names_add(&list, "/etc/modules");
    /* The drivers of memory controllers are found by the processor. */
    names_add(&list, "/sys/devices/system/cpu/modalias");
    /* The driver of a bus reveals the devices behind it, so this repeats until nothing is new. */
    for (size_t done = 0; done < list.count;) {
        const char *arguments[NAME_COUNT_MAX + 5] = {"modprobe", "--all", "--quiet", "--"};
        glob_t aliases = {0};

        for (size_t i = 4; done < list.count; i++) {
            arguments[i] = list.names[done++];
        }
        /* Most devices have no driver in the image, so the exit status means nothing. */
        (void)spawn_tool(panel, PRIVILEGE_MODPROBE, arguments, -1);
        (void)glob("/sys/bus/*/devices/*/modalias", 0, NULL, &aliases);
        for (size_t i = 0; i < aliases.gl_pathc; i++) {
            names_add(&list, aliases.gl_pathv[i]);
        }
        globfree(&aliases);
    }
    for (size_t i = 0; i < list.count; i++) {
        free(list.names[i]);
    }
}

static const char *settings_write(void)
{
    static const struct {
        const char *path, *value;
    } settings[] = {
        /* No more code enters the kernel. */
        {"/proc/sys/kernel/modules_disabled", "1"},
        {"/proc/sys/kernel/modprobe", "\n"},
        {"/proc/sys/kernel/kexec_load_disabled", "1"},
        {"/proc/sys/kernel/unprivileged_bpf_disabled", "1"},
        {"/proc/sys/net/core/bpf_jit_harden", "2"},
        /* No process sees into another, or into the kernel. */
        {"/proc/sys/kernel/yama/ptrace_scope", "3"},
        {"/proc/sys/kernel/perf_event_paranoid", "3"},
        {"/proc/sys/kernel/kptr_restrict", "2"},
        {"/proc/sys/kernel/dmesg_restrict", "1"},
        {"/proc/sys/kernel/sysrq", "0"},
        /* No memory is dumped. */
        {"/proc/sys/fs/suid_dumpable", "0"},
        {"/proc/sys/kernel/core_pattern", "|/nonexistent"},
        /* Nobody gains capabilities through a namespace, or a program that the kernel starts. */
        {"/proc/sys/user/max_user_namespaces", "0"},
        {"/proc/sys/kernel/usermodehelper/bset", "0 0"},
        {"/proc/sys/kernel/usermodehelper/inheritable", "0 0"},
        /* A guest's router advertisement must not configure the host. */
        {"/proc/sys/net/ipv6/conf/default/accept_ra", "0"},
        /* QEMU asks for huge pages, but a guest's memory is shared, and by default gets none. */
        {"/sys/kernel/mm/transparent_hugepage/shmem_enabled", "advise"},
        /* tccp-host needs no capability to be a DHCP client. */
        {"/proc/sys/net/ipv4/ip_unprivileged_port_start", "68"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
        const int fd = open(settings[i].path, O_WRONLY | O_CLOEXEC);

        if (fd < 0 || write(fd, settings[i].value, strlen(settings[i].value)) < 0 ||
            close(fd) != 0) {
            return settings[i].path;
        }
    }
    return NULL;
}

static bool device_make(const char *path, mode_t mode, dev_t number, uid_t uid, gid_t gid)
{
    return mknod(path, mode, number) == 0 && chown(path, uid, gid) == 0 &&
           chmod(path, mode & ACCESSPERMS) == 0;
}

/* Drives, consoles, the raw TPM and whatever is plugged in later have no name afterwards. */
static bool devices_replace(dev_t volume)
{
    static const struct {
        const char *path;
        mode_t mode;
        uid_t uid;
        gid_t gid;
    } kept[] = {
        {"/dev/null", 0666, 0, 0},
        {"/dev/urandom", 0444, 0, 0},
        {"/dev/net/tun", 0666, 0, 0},
        {"/dev/kvm", 0660, HOST_NOBODY_UID, HOST_KVM_GID},
        {"/dev/tpmrm0", 0600, HOST_SERVICE_UID, HOST_NOBODY_UID},
    };
    dev_t numbers[ARRAY_SIZE(kept)];
    bool is_good;

    for (size_t i = 0; i < ARRAY_SIZE(kept); i++) {
        struct stat device;

        numbers[i] = stat(kept[i].path, &device) == 0 ? device.st_rdev : 0;
    }
    is_good = umount2("/dev", MNT_DETACH) == 0 &&
              mount("tmpfs", "/dev", "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=755,size=64k") == 0 &&
              mkdir("/dev/net", 0755) == 0 &&
              device_make(VOLUME_DEVICE, S_IFBLK | 0600, volume, HOST_FILE_SYSTEM_UID,
                          HOST_FILE_SYSTEM_UID);
    for (size_t i = 0; is_good && i < ARRAY_SIZE(kept); i++) {
        is_good = numbers[i] == 0 || device_make(kept[i].path, S_IFCHR | kept[i].mode, numbers[i],
                                                 kept[i].uid, kept[i].gid);
    }
    return is_good;
}

/* Many of these files ask only for uid 0. sysrq-trigger works even with sysrq=0. */
static const char *mounts_protect(void)
{
    static const char *const paths[] = {
        "/proc/sys", "/proc/sysrq-trigger", "/proc/bus", "/proc/irq", "/sys", "/dev"};
    struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};

    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        if (mount(paths[i], paths[i], NULL, MS_BIND | MS_REC, NULL) != 0 ||
            mount_setattr(AT_FDCWD, paths[i], AT_RECURSIVE, &read_only, sizeof read_only) != 0) {
            return paths[i];
        }
    }
    return NULL;
}

const char *kernel_close(dev_t volume)
{
    const char *failed = settings_write();

    if (failed) {
        return failed;
    }
    /* A machine without a TPM has no event log. The service reports that better than init could. */
    (void)!chown(EVENT_LOG_PATH, 0, HOST_SERVICE_UID);
    (void)!chown(IMA_LOG_PATH, 0, HOST_SERVICE_UID);
    if (!devices_replace(volume)) {
        return "/dev";
    }
    if ((failed = mounts_protect())) {
        return failed;
    }
    if (setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}) != 0 ||
        setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){RLIM_INFINITY, RLIM_INFINITY}) != 0 ||
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){OPEN_FILES_MAX, OPEN_FILES_MAX}) != 0) {
        return "resource limits";
    }
    return privilege_reduce(PRIVILEGE_INIT) && prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0
               ? NULL
               : "giving up privilege";
}
