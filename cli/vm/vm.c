/* `vm`: the table of its main verbs. */
#include "cli/common/label_options.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_deletion.h"
#include "cli/ssh/vm_ssh.h"
#include "cli/vm/vm_commands.h"
#include "cli/vm/vm_launch.h"
#include "cli/vm/vm_migrate.h"

#include "lib/protocol/vm/rescue_boot.h"

OPTIONS(vm_proof_options) = {
    KEY_FILE_OPTION,
    {"needs-host-profile", 0, NULL, "exit with status 3 unless the proof shows the host profile"},
    {"needs-strict", 0, NULL, "exit with status 3 unless the proof shows strict mode"},
    {"allow-ordinary-hosts", 0, NULL, "ignore needs-host-profile and needs-strict in the context"},
    {"rescue", 0, "DIR", "expect the proof of a rescue boot from the sealed image in DIR"},
    OPTIONS_END,
};
OPTIONS(vm_migrate_options) = {
    {"node", 0, "NODE", "the destination node (default: the coordinator chooses)"},
    {"cancel", 0, NULL, "abort a migration that is waiting for the VM's key share"},
    OPTIONS_END,
};
OPTIONS(vm_start_options) = {
    {"node", 0, "NODE", "run the VM on this node (default: the coordinator chooses)"},
    {"accept-rollback", 0, NULL,
     "in strict mode, start the VM although a crash, a rollback or a recovery of the coordinator "
     "may have undone its last changes and writes"},
    {"rescue", 0, "DIR", "boot the sealed image in DIR once, with the VM's disks attached"},
    {"key-file", 0, "FILE", "the key of the rescue image (default: DIR/vm.key)"},
    {"location", 0, "URL",
     "the directory or HTTP(S) URL where nodes find the rescue image (default: the image store, or "
     "else file://DIR)"},
    {"signed-by", 0, "FILE", "the public key that signed the rescue image (default: your own key)"},
    {"allow-ordinary-hosts", 0, NULL,
     "let ordinary hosts read an unreserved rescue image, even if the context sets "
     "needs-host-profile"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
/* clang-format off */
#define POWER_OPTIONS                                                                              \
    {"grace", 0, "DURATION",                                                                       \
     "how long the guest has to shut down, up to 1h (default: 1m, or half of --timeout if you "    \
     "pass it with --wait and that is less)"},                                                     \
    {"force", 0, NULL, "do not wait for the guest to shut down"}
/* clang-format on */
#define SEVERAL_HELP                                                                               \
    "With several VMs, the command tries all of them, and exits with the status of the first "     \
    "that failed. With -o json, it then prints a list with the keys name, changed and error."
OPTIONS(vm_reboot_options) = {POWER_OPTIONS, OPTIONS_END};
OPTIONS(vm_stop_options) = {POWER_OPTIONS, IF_NEEDED_OPTION, OPTIONS_END};
OPTIONS(vm_resume_options) = {
    {"for", 0, "DURATION",
     "a grace period of up to 24h, in which the VM's policy does not respond"},
    {"node", 0, "NODE",
     "resume a VM from its disk on this node (default: the coordinator chooses)"},
    {"accept-replay", 0, NULL,
     "after a recovery or a suspected rollback of the coordinator, resume from memory that was "
     "saved before it; if the VM has run since, the guest and its disks are rolled back"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
OPTIONS(vm_suspend_options) = {IF_NEEDED_OPTION, OPTIONS_END};

OPTIONS(vm_delete_options) = {ERASE_NOW_OPTION, IF_NEEDED_OPTION, OPTIONS_END};
OPTIONS(vm_resize_options) = {
    {"memory", 0, "SIZE", "the memory size in whole MiB, such as 512M or 4G"},
    {"vcpu", 0, "NUMBER", "the number of virtual CPUs"},
    OPTIONS_END,
};
OPTIONS(vm_list_options) = {
    {"all", 'a', NULL, "include deleted VMs"},
    LABEL_FILTER_OPTION,
    OPTIONS_END,
};

const struct cli_command vm_commands[] = {
    {"vm", "launch", "IMAGE", 1, 1, "launch a VM",
     "IMAGE is debian-12, debian-13, ubuntu-22.04, ubuntu-24.04 or ubuntu-26.04; a disk file; a "
     "URL, with --checksum; or a directory from `image seal`, which comes first if it has such a "
     "name. All but the last are checked and sealed into ~/.local/state/tccp/images, once for "
     "closed and once for ordinary hosts, and get 1 vCPU and 1G of memory by default.\n"
     "The command verifies the perimeter against the pinned id, encrypts the VM's own key and "
     "policy to the coordinator, and requests the launch. With --wait, it waits until the VM runs "
     "and verifies the proof. It keeps NAME.launch and NAME.proof in the sealed image's directory. "
     "Only the VM's node and its owners can read its host name, SSH keys and user data.\n"
     "In a context from `join`, the command waits, uses the only network and your SSH key, and "
     "allows migration.\n"
     "The VM requires closed hosts by default if its image is reserved for them, if the context "
     "sets needs-host-profile, or if all hosts of the perimeter are closed. A launch that requires "
     "them also reserves the image. If a perimeter has closed members and ordinary nodes, any "
     "other launch warns, and asks on a terminal.\n"
     "With --share, a node gets the VM's key only if your side has verified it too. After a reboot "
     "of its node, the VM stays down until tccp-share(1) or `vm share answer` answers. The VM also "
     "gets a share if its image is reserved for that, or if the context sets needs-share.\n"
     "The boot disk is kept until `vm delete`, unless you pass --ephemeral. If it cannot be "
     "persistent, the command warns, or fails in a context from `join`.\n"
     "The image is uploaded to the operator's image store. Without one, the nodes must be able to "
     "read the sealed image's directory or --location.\n"
     "Examples:\n"
     "  tccpctl vm launch debian-12 --name web\n"
     "  tccpctl vm launch disk.qcow2 --name db --vcpu 2 --memory 4G --disk-size 20G\n"
     "  tccpctl vm launch web --name web --network lan \\\n"
     "      --ssh-key ~/.ssh/id_ed25519.pub --wait",
     vm_launch_options, vm_launch_run},
    {"vm", "proof", "get|verify FILE...", 2, ARGUMENT_COUNT_MAX,
     "get or verify the proof of where a VM runs",
     "FILE is the NAME.launch or NAME.proof file that `vm launch` wrote. `vm proof get` "
     "fetches and verifies the proof for the VM's current node. It also accepts a VM's name, "
     "but then saves nothing.\n"
     "`vm proof verify` works offline, and exits with status 3 if the verification fails. It "
     "accepts the name of a VM whose image `vm launch` has sealed on this machine.\n"
     "The proof of a rescue boot fails too, unless --rescue names the image that was booted.\n"
     "Examples:\n"
     "  tccpctl vm proof get web/web.launch --wait\n"
     "  tccpctl vm proof verify web/web.proof",
     vm_proof_options, vm_proof},
    {"vm", "list", "", 0, 0, "list the VMs",
     "Customers see only their own VMs. PROTECTION says who can read a VM, from a proof that is "
     "verified with the VM's key. With -o wide, the table also shows sizes and labels.\n"
     "Example:\n"
     "  tccpctl vm list --label env=prod --label tier",
     vm_list_options, vm_list},
    {"vm", "get", "NAME|ID", 1, 1, "show one VM",
     "The first line says who can read the VM. With -o wide, the output includes who last started, "
     "stopped, rebooted, migrated and deleted it, and when. "
     "No user is named if the guest, the node or the VM's policy caused the action. "
     "If the VM has stopped or its kernel has panicked, its owners also see the last lines of "
     "its console.",
     NULL, vm_get},
    {"vm", "ssh", "[USER@]NAME|ID [-- [SSH-OPTION...] COMMAND...]", 1, ARGUMENT_COUNT_MAX,
     "log in to a VM with its verified host key",
     "The command runs ssh(1) so that it accepts only the VM's own host key, and exits with "
     "the status of ssh. If the guest is still booting, it waits. Without USER, it logs in as "
     "the image's default user, if this machine has sealed the image.\n"
     "You can use the options of ssh. Put those that tccpctl also has (-o, -q, -v, -y and -V) "
     "after the --.\n"
     "Examples:\n"
     "  tccpctl vm ssh web -L 8080:localhost:80\n"
     "  tccpctl vm ssh debian@web -- -o ServerAliveInterval=30 uptime",
     vm_ssh_options, vm_ssh},
    {"vm", "allow", "NAME|ID RULES...", 2, ARGUMENT_COUNT_MAX, "set a VM's inbound firewall rules",
     "The new rules replace all previous rules. A rule has a form such as tcp/443, "
     "udp/5000-5010, icmp or all. It applies to any source, unless you add a source range, as "
     "in tcp/22@192.0.2.0/24. The word none allows nothing.\n"
     "Only the VM's owners can set the rules. With --wait, the command waits until the node "
     "enforces them.\n"
     "Example:\n"
     "  tccpctl vm allow web tcp/443 tcp/22@192.0.2.0/24 icmp",
     NULL, vm_allow},
    {"vm", "resize", "NAME|ID", 1, 1, "change the memory or CPUs of a stopped VM",
     "The change applies from the next start, which checks your quota and needs a node with "
     "enough room. A value that you do not name stays unchanged. Only the VM's owners can "
     "resize it.\n"
     "To enlarge a disk, use `vm disk resize`.\n"
     "Example:\n"
     "  tccpctl vm resize web --memory 4G --vcpu 4",
     vm_resize_options, vm_resize},
    {"vm", "reboot", "NAME|ID", 1, 1, "reboot a VM",
     "The node presses the VM's power button, and resets the VM when the guest has shut down "
     "or the grace period is over. The VM keeps what it has written. With --wait, the command "
     "waits until the VM has been reset.",
     vm_reboot_options, vm_reboot},
    {"vm", "migrate", "NAME|ID", 1, 1, "move a running VM to another node",
     "The VM's policy must allow migration. Its owners and operators can migrate it. Local "
     "disks and their snapshots are copied while the guest keeps running. A guest that writes to "
     "memory too fast for the link is throttled, and then paused for at most its "
     "policy's max-pause (see `vm policy set`). A node without KVM ignores that bound, and pauses "
     "the guest for the whole copy of its memory.\n"
     "With --wait, the command shows what remains and the rate until the VM runs on the new node. "
     "It exits with status 1 "
     "if the VM was not moved, and with status 6 if the outcome is still open after --timeout "
     "(default: 10m after the last progress).\n"
     "Example:\n"
     "  tccpctl vm migrate web --node n2 --wait",
     vm_migrate_options, vm_migrate},
    {"vm", "suspend", "NAME|ID", 1, 1, "save a running VM's memory to its disk",
     "The node writes the VM's memory to its persistent boot disk, encrypted like the disk, and "
     "ends the VM. `vm resume` continues it, and `vm stop` discards the memory. A suspended VM "
     "takes no memory or CPUs, but its memory counts against your disk quota.\n"
     "The VM's owners can suspend it. Operators can only if its policy has may-suspend.\n"
     "With --wait, the command waits until the VM is suspended. If the memory cannot be saved, the "
     "guest keeps running, and the command exits with status 1.\n"
     "Example:\n"
     "  tccpctl vm suspend web --wait",
     vm_suspend_options, vm_suspend},
    {"vm", "resume", "NAME|ID", 1, 1, "resume a suspended VM",
     "A VM that was suspended to disk continues from its saved memory, on any node that reaches "
     "its disks and has the same kind of CPU. With --wait, the command exits with status 3 if the "
     "files are refused as older, newer or changed.\n"
     "A VM that its health policy has suspended continues on its node. "
     "The policy stays in effect, so a VM that is still unhealthy is suspended again "
     "immediately. Use --for to get a grace period in which you can log in and remove the "
     "cause. During a grace period, this command sets a new end for it, or ends it if you omit "
     "--for.\n"
     "Only its owners can resume such a VM. With --wait, the command waits until the VM runs.\n"
     "Example:\n"
     "  tccpctl vm resume web --for 10m --wait",
     vm_resume_options, vm_resume_run},
    {"vm", "stop", "NAME|ID...", 1, ARGUMENT_COUNT_MAX, "stop VMs",
     "The node presses the VM's power button, and powers the VM off when the grace period is "
     "over. With --wait, the command waits until the VM has stopped.\n"
     "A persistent disk keeps its contents. A VM that was launched with --ephemeral loses "
     "everything that it has written since it started, so at a terminal the command asks for "
     "confirmation, unless you pass --yes.\n"
     "A guest that is paused for its disk cannot shut down. In a context from `join`, stopping "
     "it needs --force.\n"
     "Stopping a suspended VM discards its saved memory, and always needs confirmation or "
     "--yes.\n" SEVERAL_HELP,
     vm_stop_options, vm_stop},
    {"vm", "start", "NAME|ID...", 1, ARGUMENT_COUNT_MAX, "start VMs that are stopped or lost",
     "The VM starts from its persistent disk, or from its image if it is ephemeral. If the VM "
     "is still stopping, the command first waits until it has stopped. A suspended VM is resumed.\n"
     "The VM's administrators can always start it. Operators can too, but they can start a lost "
     "VM only if its policy has may-restart.\n"
     "With --wait, the command waits until the VM runs. It exits with status 3 if the disk is "
     "refused as older, newer or changed.\n"
     "With --rescue, an owner boots another image to repair the VM. That guest gets the VM's "
     "disks, "
     "addresses, SSH keys and host key, but not its user data, tokens or vTPM. The VM's boot disk "
     "is /dev/disk/by-id/virtio-" RESCUE_BOOT_DISK_SERIAL ". The image must boot with the BIOS, "
     "and what the guest writes to it is discarded. The rescue lasts until the VM stops, and "
     "cannot be migrated or suspended. --wait also verifies its proof.\n" SEVERAL_HELP "\n"
     "Example:\n"
     "  tccpctl vm start web --rescue rescue-image --wait",
     vm_start_options, vm_start},
    {"vm", "delete", "NAME|ID...", 1, ARGUMENT_COUNT_MAX,
     "delete stopped or lost VMs and their boot disks",
     "Where possible, the files of the boot disk and its snapshots are kept for up to 7 days, for "
     "`vm rescue`; the command says whether they are. Data disks are detached and "
     "kept. The command shows what will be lost and asks for confirmation, unless you pass "
     "--yes.\n"
     "The VM's owners can delete it. Operators can delete a VM whose owners have all been "
     "removed, and a VM that the coordinator has no record of (state `unknown`).\n" SEVERAL_HELP,
     vm_delete_options, vm_delete_run},
    {0},
};
