/* Launching a VM, for the commands besides `vm launch` that do so, and the options of them all. */
#ifndef TCCP_CLI_VM_LAUNCH_H
#define TCCP_CLI_VM_LAUNCH_H

#include "cli/disk/disk_options.h"
#include "cli/vm/vm.h"

#include "lib/protocol/disk/backup_settings.h"

/* As `vm launch`, with what the backup has kept where no option says otherwise. session: NULL for
 * one of its own. */
enum exit_code vm_launch_backup(struct cli *cli, struct cli_session *session);
/* Reports what would stand against that, as far as can be told before the backup is made. */
enum exit_code vm_launch_foresee(const struct cli *cli, struct cli_session *session,
                                 const struct backup_settings *former, uint64_t disk_size);

/* clang-format off */
#define NAME_OPTION \
    {"name", 0, "NAME", "the VM's name among the customer's own: letters, digits, - _ . @"}
#define AGAIN_OPTION {"again", 0, NULL, "ask for the same launch again, as DIR/NAME.launch has it"}
#define DRY_RUN_OPTION {"dry-run", 0, NULL, "launch nothing: show how many nodes would do, and why others would not"}
#define KEY_FILE_OPTION {"key-file", 0, "FILE", "the image's key (vm.key beside the image)"}
#define LAUNCH_OPTIONS \
    {"network", 0, "NETWORK", "a card on this network; may be repeated, up to 8 times"}, \
    {"allow", 0, "RULES", "who reaches it from outside, as `vm allow` takes it (tcp/22)"}, \
    {"ssh-key", 0, "FILE", "public keys of SSH that may log in; may be repeated"}, \
    {"user-data", 0, "FILE", "for cloud-init: #cloud-config or a script, up to 16K; may be gzip"}, \
    {"hostname", 0, "HOST", "what the guest calls itself (its name)"}, \
    {"second-key", 0, "FILE", "the public key of a user who can do with it all that you can"}, \
    {"memory", 0, "SIZE", "its memory, in whole MiB, as in 4G (the image's)"}, \
    {"vcpu", 0, "NUMBER", "its virtual processors (the image's)"}, \
    {"disk-size", 0, "SIZE", "of its disk, as in 20G; no less than the image's (the image's)"}, \
    {"ephemeral", 0, NULL, "its disk does not last: each start begins from the image"}, \
    LEAVE_OUT_OPTION, \
    {"node", 0, "NODE", "on this node; without it the coordinator picks one"}, \
    {"policy", 0, "FILE", "the policy, as a file with the words of the options that follow"}, \
    {"require", 0, "KEY=VALUE,...", "nodes with one of these values only; or secure-boot, hardware-tpm, memory-isolation; may be repeated"}, \
    {"on-lost-lease", 0, "ACTION", "pause or stop, when the node lost its lease (pause)"}, \
    {"on-quarantine", 0, "ACTION", \
     "fence, pause, stop or migrate, when the node is found bad (fence: on-lost-lease, then)"}, \
    {"after", 0, "DURATION", "so long after it lost it, up to 7d (5m)"}, \
    {"may-migrate", 0, NULL, "the VM may be moved to another node"}, \
    {"may-restart", 0, NULL, \
     "restart it when QEMU crashes or its node is lost (default with a persistent disk)"}, \
    {"no-restart", 0, NULL, "when it is lost it stays down until its owner starts it"}, \
    {"may-revert", 0, NULL, \
     "a migration that got lost may go back to the copy that was left, above a disk that may " \
     "be newer"}, \
    {"needs-host-profile", 0, NULL, \
     "nodes of the hardened host profile only; this version can tell of none"}, \
    {"on-unhealthy", 0, "RULE", \
     "PROPERTY=notify, migrate, suspend or terminate, with :N after N bad verdicts in a row; may " \
     "be repeated"}, \
    {"attest-every", 0, "DURATION", "how often the properties of --on-unhealthy are looked at (1m)"}, \
    {"cpu-share", 0, "PERCENT", "cpu-availability is unhealthy below this (50)"}, \
    {"forbid-tracing", 0, NULL, "tracers in the guest's kernel make runtime-integrity unhealthy"}, \
    {"unknown-is-bad", 0, NULL, "--on-unhealthy counts the verdict unknown as a bad one"}, \
    {"location", 0, "URL", \
     "where nodes find the image: a directory, or HTTP(S) (the image store, else file://DIR)"}, \
    {"validity", 0, "DURATION", "how long the ticket can be used (1d)"}
/* clang-format on */

#endif
