#include "cli/host/host_commands.h"
#include "cli/node/node.h"

#include "cli/common/known_hosts.h"

OPTIONS(image_options) = {
    {"config", 0, "FILE", "the host's configuration; see tccp-host.conf(5)"},
    {"out", 0, "FILE", "write the drive image to this new file"},
    {"size", 0, "SIZE", "the size of the sparse file (default: 1G)"},
    {"sector-size", 0, "SIZE", "the drive's logical sector size: 512 (default) or 4096"},
    {"reach", 0, "ADDRESS", "where this machine reaches the host (default: its address or name)"},
    OPTIONS_END,
};

OPTIONS(status_options) = {
    {"check", 0, NULL, "exit with status 2 unless the code is \"ok\""},
    OPTIONS_END,
};
OPTIONS(check_options) = {
    {"tcti", 0, "TCTI", "the TPM to examine (default: device:/dev/tpmrm0)"},
    OPTIONS_END,
};
OPTIONS(log_options) = {
    {"follow", 'f', NULL, "keep printing new lines, also after a reboot"},
    OPTIONS_END,
};
OPTIONS(configure_options) = {
    {"dry-run", 0, NULL, "only show which keys would change"},
    {"reach", 0, "ADDRESS", "where this machine will reach the host after its next boot"},
    OPTIONS_END,
};
OPTIONS(update_options) = {
    {"image", 0, "FILE", "the new node.efi or member.efi; repeatable"},
    {"all", 0, NULL, "update all known hosts for whose role an image is given"},
    {"skip-blocked", 0, NULL, "go on without a node whose VMs cannot move"},
    SHUTDOWN_OPTIONS,
    {"dry-run", 0, NULL, "only check the hosts and their policies"},
    OPTIONS_END,
};
OPTIONS(service_options) = {
    {"like", 0, "DIR", "for a member: evidence of a host that has the new firmware already"},
    SHUTDOWN_OPTIONS,
    OPTIONS_END,
};
OPTIONS(reboot_options) = {
    {"no-wait", 0, NULL, "do not wait until the host answers again"},
    OPTIONS_END,
};

const struct cli_command host_commands[] = {
    {"host", "check", "[LOG]", 0, 1, "say whether a server can be a closed host",
     "Without LOG, the command examines the machine on which it runs. Run it as root in the "
     "server's present Linux or in a rescue system. It changes nothing, and can take minutes with "
     "a slow TPM.\n"
     "LOG is a copy of that machine's /sys/kernel/security/tpm0/binary_bios_measurements, or a "
     "directory of evidence. Then only what the firmware has measured is checked.\n"
     "Each finding comes with its fix. The exit status is 1 if one of them is an error. The "
     "command "
     "also prints the digests of the firmware's own applications, which key holders have to "
     "approve.\n"
     "Example:\n"
     "  sudo tccpctl host check",
     check_options, host_check_run},
    {"host", "image", "FILE", 1, 1, "make the drive image of a closed host",
     "FILE is the signed node.efi or member.efi. The command works offline and needs no root. It "
     "gives the host a new key, and remembers that key and the host's address under the host's "
     "name.\n"
     "The host uses the whole drive to which you copy the image, so --size matters only if the "
     "file itself is the drive of a virtual machine.\n"
     "Example:\n"
     "  tccpctl host image node.efi --config n1.conf --out n1.img",
     image_options, host_image_run},
    {"host", "trust", "HOST ADDRESS [KEY]", 2, 3, "set the address and key of a closed host",
     "Use this for a host whose drive image was made on another machine. `host list` on that "
     "machine shows the key, and so does the host's console. Without KEY, only the address "
     "changes. The default port is 7443.",
     NULL, host_trust_run},
    {"host", "list", "", 0, 0, "list the closed hosts that you know",
     "Each is a file in ~/.config/tccp/hosts, or in NAME.hosts beside it with --context. "
     "TCCP_HOSTS names another directory. The files hold no secret, so operators can share them. "
     "Delete a file to forget its host.",
     NULL, host_list_run},
    {"host", "status", "HOST", 1, 1, "show a closed host's state, and what is wrong",
     "The command asks the host itself, so it works while the host is not registered. With -o "
     "json, \"code\" is one of the stable codes in tccp-host(8), and \"text\" explains it. With "
     "both --check and --wait, the command waits until the code is \"ok\".\n"
     "Example:\n"
     "  tccpctl host status n1 --check --wait --timeout 5m",
     status_options, host_status_run},
    {"host", "log", "HOST", 1, 1, "print a closed host's log",
     "The host keeps its most recent lines in memory, and loses them when it reboots.", log_options,
     host_log_run},
    {"host", "identity", "HOST", 1, 1, "print a closed host's entry for the manifest", NULL, NULL,
     host_identity_run},
    {"host", "evidence", "HOST DIR", 2, 2, "save what a closed host has measured",
     "DIR must be new or empty. It is the input for `policy predict --like` and `policy try`.",
     NULL, host_evidence_run},
    {"host", "configure", "HOST FILE", 2, 2, "replace a closed host's configuration",
     "FILE is the whole configuration; see tccp-host.conf(5). The command lists the keys that have "
     "changed, and those that take effect only after `host reboot`.\n"
     "A drive that you add to `mirror` is erased at once.\n"
     "The host refuses a file that has another name, lacks your own key, or names a NIC or drive "
     "that does "
     "not exist. If no operator connects within 10 minutes of the first boot with a changed "
     "network, the host restores the previous network and reboots.",
     configure_options, host_configure_run},
    {"host", "update", "[HOST]", 0, 1, "boot closed hosts into a new image",
     "The manifest must already allow the new image. The command checks that for all hosts, and "
     "then updates one host at a time, members first. It writes the image to the host's other "
     "slot, drains a node or makes sure that the other members have a majority, and reboots the "
     "host. The image is kept only once the node has registered or the member votes. Otherwise the "
     "host returns to its previous image.\n"
     "The command stops at the first failure, and at a VM that cannot move. With --skip-blocked, "
     "that VM's node gets a warning and the result blocked instead. Repeat the command to "
     "continue, "
     "also after an interruption. Other results are updated, current, pending, failed, or unknown "
     "if it is not in `host list`. Each step may take up to --timeout, which here is 20 minutes by "
     "default.\n"
     "--shutdown-at is as for `node drain`, but the node stays in service, and its VMs run on, "
     "until you repeat the command within a day after that time.\n"
     "Example:\n"
     "  tccpctl host update --all --image member.efi --image node.efi",
     update_options, host_update_run},
    {"host", "service", "HOST", 1, 1, "switch a closed host off to change its firmware",
     "Use this for each change of firmware, db, dbx or cards. The command drains a node, or makes "
     "sure that the other members have a majority. It powers the host off, and waits until you "
     "have switched it on again and the coordinator accepts it. It then uncordons the node.\n"
     "The first host with a new firmware is refused, and the exit status is 3. Have its firmware "
     "approved, and repeat the command. It also continues after an interruption. While one member "
     "is out, the command refuses to take a second one that the majority needs. With fewer than "
     "three members it needs --like, and checks that the manifest allows that firmware.\n"
     "Each step may take up to --timeout, which here is two hours by default.\n"
     "Example:\n"
     "  tccpctl host service tc3",
     service_options, host_service_run},
    {"host", "reboot", "HOST", 1, 1, "reboot a closed host",
     "The command asks for confirmation if VMs would stop, or if the coordinator would lose its "
     "majority. It then waits up to 10 minutes for the host. An image that is on trial is given "
     "up.",
     reboot_options, host_reboot_run},
    {"host", "poweroff", "HOST", 1, 1, "power off a closed host",
     "The command says what will stop, and asks for confirmation.", NULL, host_poweroff_run},
    {"host", "wipe", "HOST", 1, 1, "erase a closed host's volume, and reboot it",
     "A node loses all disks and snapshots that it stores. A member loses its copy of the seed and "
     "of the state, and has to join again. The image and the configuration stay. The command says "
     "what will be lost, and asks for confirmation.",
     reboot_options, host_wipe_run},
    {0},
};
