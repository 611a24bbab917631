#include "nodeagent/check_launcher.h"

#include "nodeagent/host/host_memory.h"
#include "nodeagent/image/fetch_call.h"
#include "nodeagent/launcher/firmware.h"
#include "nodeagent/launcher/helper_process.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <net/if.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

/* Less than this was probably meant as GiB. */
enum { PLAUSIBLE_MEMORY_MIB = 256 };

#define SHARED_HUGE_PAGES_PATH "/sys/kernel/mm/transparent_hugepage/shmem_enabled"
#define MAKE_UNREADABLE "dpkg-statoverride --force-statoverride-add --update --add root root 0711 "

static void program_check(struct checkup *checkup, const char *path)
{
    if (path && access(path, X_OK) != 0) {
        checkup_error(checkup, "program-missing",
                      CHECKUP_TEXT("cannot run %s: %s", path, strerror(errno)),
                      "correct its path in launcher.conf, or: apt reinstall tccp-nodeagent");
    }
}

static void programs_check(struct checkup *checkup, const struct launcher_config *config)
{
    char agent[PATH_MAX];

    program_check(checkup, config->launcher.agent.arguments[0]);
    program_check(checkup, config->launcher.port.arguments[0]);
    program_check(checkup, config->disk_program);
    program_check(checkup, config->monitor_program);
    program_check(checkup, config->tpm_program);
    if (realpath(config->launcher.agent.arguments[0], agent)) {
        program_check(checkup, CHECKUP_TEXT("%s/" FETCH_PROGRAM, dirname(agent)));
    }
}

static void qemu_check(struct checkup *checkup, const char *qemu)
{
    struct stat info;

    if (stat(qemu, &info) != 0) {
        checkup_error(checkup, "qemu-missing", CHECKUP_TEXT("%s is not installed", qemu),
                      "apt install qemu-system-x86");
        return;
    }
    if ((info.st_mode & (S_IROTH | S_IXOTH)) != S_IXOTH) {
        const struct checkup_text fix = checkup_format(MAKE_UNREADABLE "%s", qemu);

        if (info.st_mode & S_IXOTH) {
            checkup_warning(checkup, "qemu-readable",
                            "QEMU's program is readable, so a VM's user could inspect its process",
                            fix.text);
        } else {
            checkup_error(checkup, "qemu-denied", "the users of VMs may not run QEMU", fix.text);
        }
    }
    if (!(firmware_installed(qemu) & 1U << FIRMWARE_UEFI)) {
        checkup_warning(checkup, "ovmf-missing",
                        "OVMF is not installed, so UEFI guests cannot run here",
                        "apt install ovmf && systemctl reload tccp-launcher");
    }
}

static void swtpm_check(struct checkup *checkup)
{
    struct stat info;

    if (stat(GUEST_TPM_PROGRAM, &info) == 0 && (info.st_mode & S_IROTH)) {
        checkup_warning(checkup, "swtpm-readable",
                        "swtpm's program is readable, so a vTPM's user could inspect its process",
                        MAKE_UNREADABLE GUEST_TPM_PROGRAM);
    }
}

static void huge_pages_check(struct checkup *checkup)
{
    OWN(fd) int fd = open(SHARED_HUGE_PAGES_PATH, O_RDONLY | O_CLOEXEC);
    char text[128] = "";

    if (fd >= 0 && fd_read_all(fd, (uint8_t *)text, sizeof text - 1) > 0 &&
        (strstr(text, "[never]") || strstr(text, "[deny]"))) {
        checkup_warning(checkup, "huge-pages-off",
                        "shared memory gets no huge pages, so guests are slower",
                        "echo advise >" SHARED_HUGE_PAGES_PATH);
    }
}

static void kvm_check(struct checkup *checkup, enum accelerator_choice choice, bool is_development)
{
    const char *fix = "enable virtualization in the firmware's setup, or set accelerator = "
                      "\"tcg\" in launcher.conf";
    struct accelerator_evidence evidence;

    accelerator_look(&evidence);
    if (evidence.kvm_denies_group) {
        fix = "groupadd --force --system kvm && chgrp kvm /dev/kvm && chmod g+rw /dev/kvm";
    }
    if (choice == ACCELERATOR_CHOOSE_KVM && (!evidence.kvm_opens || evidence.kvm_denies_group)) {
        checkup_error(checkup, "kvm-missing",
                      "launcher.conf requires KVM, but QEMU cannot open /dev/kvm", fix);
    } else if (choice == ACCELERATOR_AUTO && !is_development &&
               accelerator_decide(choice, &evidence) != ACCELERATOR_KVM) {
        checkup_warning(checkup, "kvm-missing",
                        "KVM is not available, so guests are emulated and slow", fix);
    }
    if (accelerator_decide(choice, &evidence) == ACCELERATOR_KVM) {
        huge_pages_check(checkup);
    }
}

static void bridge_check(struct checkup *checkup, const char *bridge)
{
    OWN(fd) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct ifreq request = {0};

    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", bridge);
    if (access(CHECKUP_TEXT("/sys/class/net/%s/bridge", bridge), F_OK) != 0) {
        checkup_error(
            checkup, "bridge-missing",
            CHECKUP_TEXT("%s %s", bridge,
                         if_nametoindex(bridge) ? "is not a bridge" : "does not exist"),
            "create a bridge (docs/guide/networks.md), and name it in the setting networks");
    } else if (fd >= 0 && ioctl(fd, SIOCGIFFLAGS, &request) == 0 && !(request.ifr_flags & IFF_UP)) {
        checkup_error(checkup, "bridge-down", CHECKUP_TEXT("the bridge %s is down", bridge),
                      CHECKUP_TEXT("ip link set %s up", bridge));
    }
}

static void networks_check(struct checkup *checkup, const struct config_file *file)
{
    const size_t count = config_list_size(file, "networks");

    for (size_t i = 0; i < count; i++) {
        const char *item = config_list_item(file, "networks", i);

        bridge_check(checkup, item + strcspn(item, "=") + 1);
    }
    if (count > 0 && access("/dev/net/tun", F_OK) != 0) {
        checkup_error(checkup, "tun-missing", "/dev/net/tun is missing, so VMs get no NIC",
                      "modprobe tun");
    }
}

static void users_check(struct checkup *checkup, const struct launcher_settings *launcher)
{
    const struct passwd *user;

    if (launcher->agent.uid == 0) {
        checkup_warning(checkup, "agent-is-root", "the agent is configured to run as root",
                        "set agent-user = \"tccp\" in launcher.conf");
    }
    setpwent();
    while ((user = getpwent())) {
        if (user->pw_uid - launcher->guests.uid_first < MONITOR_UID_OFFSET + GUESTS_MAX) {
            checkup_error(checkup, "uid-range-in-use",
                          CHECKUP_TEXT("the user %s has the uid %u, which is reserved for VMs",
                                       user->pw_name, user->pw_uid),
                          "set vm-uid-first in launcher.conf to an unused range");
            break;
        }
    }
    endpwent();
}

void launcher_checkup(struct checkup *checkup, const struct launcher_config *config,
                      const struct nodeagent_config *agent)
{
    char why[HOST_MEMORY_WHY_SIZE];

    if (!digest_equal(&config->perimeter_id, &agent->perimeter_id)) {
        checkup_error(checkup, "perimeter-mismatch",
                      "the launcher and the agent are configured for different perimeters",
                      "give the setting perimeter the same value in both files");
    }
    if (config->launcher.memory_mib_max < PLAUSIBLE_MEMORY_MIB) {
        checkup_warning(checkup, "memory-limit-low",
                        CHECKUP_TEXT("all VMs together may use only %" PRIu64 " MiB",
                                     config->launcher.memory_mib_max),
                        "raise memory-mib-max in launcher.conf; its unit is MiB");
    }
    if (!agent->development && !host_memory_stays_here(why)) {
        checkup_error(checkup, "memory-reaches-disk",
                      CHECKUP_TEXT("no VM will start, because %s", why),
                      "swapoff -a && sysctl -w fs.suid_dumpable=0, and make that permanent in "
                      "/etc/fstab and /etc/sysctl.d");
    }
    programs_check(checkup, config);
    qemu_check(checkup, config->launcher.guests.qemu);
    swtpm_check(checkup);
    kvm_check(checkup, config->accelerator, agent->development);
    networks_check(checkup, config->file);
    users_check(checkup, &config->launcher);
}
