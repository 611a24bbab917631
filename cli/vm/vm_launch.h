/* Launching a VM, for the commands besides `vm launch` that do so, and the options of them all. */
#ifndef TCCP_CLI_VM_LAUNCH_H
#define TCCP_CLI_VM_LAUNCH_H

#include "cli/common/vm_command.h"
#include "cli/disk/disk_options.h"

#include "lib/protocol/disk/backup_settings.h"

/* As `vm launch`, with what the backup has kept where no option says otherwise. session: NULL for
 * one of its own. */
enum exit_code vm_launch_backup(struct cli *cli, struct client_session *session);
/* Reports what would stand against that, as far as can be told before the backup is made. */
enum exit_code vm_launch_foresee(const struct cli *cli, struct client_session *session,
                                 const struct backup_settings *former, uint64_t disk_size);

extern const struct option_spec vm_launch_options[], vm_import_options[], vm_copy_options[];

/* clang-format off */
#define EXPORT_OPTIONS                                                                             \
    {"snapshot", 0, "SNAPSHOT",                                                                    \
     "export this snapshot of each disk (default: take temporary snapshots)"},                     \
    {"from", 0, "DIR",                                                                             \
     "where the nodes' export directory is mounted on this machine (default: the same path as "    \
     "on the nodes)"},                                                                             \
    {"image", 0, "DIR",                                                                            \
     "the directory with the VM's image (default: the location given at launch)"},                 \
    {"key-file", 0, "FILE",                                                                        \
     "write the backup's key to this file (default: vm.key in the backup's directory)"}
#define NAME_OPTION                                                                                \
    {"name", 0, "NAME",                                                                            \
     "the VM's name, unique among your VMs; it can have letters, digits and - _ . @"}
#define AGAIN_OPTION {"again", 0, NULL, "repeat the request that DIR/NAME.launch records"}
#define DRY_RUN_OPTION                                                                             \
    {"dry-run", 0, NULL,                                                                           \
     "launch nothing, but show how many nodes could run the VM, and why the others could not"}
#define KEY_FILE_OPTION                                                                            \
    {"key-file", 0, "FILE", "the image's key (default: vm.key in the image's directory)"}
#define VM_POLICY_OPTIONS                                                                          \
    {"policy", 0, "FILE",                                                                          \
     "read the VM's policy from this file, whose keys are the options from --require to "          \
     "--unknown-is-bad"},                                                                          \
    {"require", 0, "KEY=VALUE,...",                                                                \
     "use only nodes whose attribute KEY has one of these values, or that have the trait "         \
     "secure-boot, hardware-tpm, memory-isolation or host-profile; repeatable"},                   \
    {"on-lost-lease", 0, "ACTION",                                                                 \
     "pause or stop the VM when its node loses its lease (default: pause)"},                       \
    {"on-quarantine", 0, "ACTION",                                                                 \
     "fence, pause, stop or migrate the VM when its node is quarantined (default: fence, "         \
     "which acts as for a lost lease)"},                                                           \
    {"after", 0, "DURATION",                                                                       \
     "how long after the loss of the lease to act, up to 7d (default: 5m)"},                       \
    {"may-migrate", 0, NULL, "allow migration to another node"},                                   \
    {"max-pause", 0, "DURATION",                                                                   \
     "the longest pause that a migration may plan for a busy guest, from 50ms to 1m "              \
     "(default: 2s)"},                                                                             \
    {"may-restart", 0, NULL,                                                                       \
     "restart the VM when QEMU crashes or its node is lost (default with a persistent disk)"},     \
    {"no-restart", 0, NULL, "leave a lost VM down until an owner starts it"},                      \
    {"may-suspend", 0, NULL, "let a drain, a host shutdown or an operator suspend the VM"},        \
    {"may-revert", 0, NULL,                                                                        \
     "if a migration loses the new copy of the VM, allow the old copy to resume, although the "    \
     "disk may have changed since"},                                                               \
    {"needs-host-profile", 0, NULL,                                                                \
     "use only closed nodes, and send nothing unless the members are closed too"},                 \
    {"on-unhealthy", 0, "RULE",                                                                    \
     "respond to an unhealthy verdict: PROPERTY=notify, migrate, suspend or terminate; append "    \
     ":N to respond after N such verdicts in a row; repeatable"},                                  \
    {"tokens", 0, "PROPERTY,...",                                                                  \
     "let the guest get signed tokens while these properties and startup-integrity are "           \
     "healthy; none turns tokens off"},                                                            \
    {"attest-every", 0, "DURATION",                                                                \
     "how often to check the properties of --on-unhealthy and --tokens (default: 1m)"},                 \
    {"cpu-share", 0, "PERCENT",                                                                    \
     "the share below which cpu-availability is unhealthy (default: 50)"},                         \
    {"forbid-tracing", 0, NULL,                                                                    \
     "treat tracers in the guest's kernel as a failure of runtime-integrity"},                     \
    {"unknown-is-bad", 0, NULL, "let --on-unhealthy treat the verdict unknown as unhealthy"}
#define LAUNCH_OPTIONS                                                                             \
    {"network", 0, "NETWORK", "add a NIC on this network; repeatable up to 8 times"},              \
    {"allow", 0, "RULES", "the inbound firewall rules, as for `vm allow` (default: tcp/22)"},      \
    {"ssh-key", 0, "FILE", "SSH public keys that may log in; repeatable"},                         \
    {"user-data", 0, "FILE",                                                                       \
     "user data for cloud-init: #cloud-config or a script, up to 16K, optionally compressed "      \
     "with gzip"},                                                                                 \
    {"hostname", 0, "HOST", "the guest's host name (default: the VM's name)"},                     \
    {"second-key", 0, "FILE",                                                                      \
     "the public key of a second owner, who gets the same rights to the VM as you"},               \
    {"memory", 0, "SIZE", "the memory size in whole MiB, such as 4G (default: the image's)"},      \
    {"vcpu", 0, "NUMBER", "the number of virtual CPUs (default: the image's)"},                    \
    {"disk-size", 0, "SIZE",                                                                       \
     "the size of the boot disk, such as 20G (default and minimum: the image's size)"},            \
    {"ephemeral", 0, NULL, "use no persistent disk, so that each start begins from the image"},    \
    {"vtpm", 0, NULL, "give the VM a TPM 2.0, whose state is kept with its boot disk"},            \
    LEAVE_OUT_OPTION,                                                                              \
    {"node", 0, "NODE", "run the VM on this node (default: the coordinator chooses)"},             \
    VM_POLICY_OPTIONS,                                                                             \
    {"allow-ordinary-hosts", 0, NULL,                                                              \
     "do not require the host profile, even if the image, the context or the perimeter calls "     \
     "for it; root on an ordinary node can then read the VM and its image"},                       \
    {"location", 0, "URL",                                                                         \
     "the directory or HTTP(S) URL where nodes find the image (default: the image store, or "      \
     "else file://DIR)"},                                                                          \
    {"validity", 0, "DURATION", "how long the launch ticket is valid (default: 1d)"}
/* clang-format on */

#endif
