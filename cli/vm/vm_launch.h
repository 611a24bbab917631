/* The options and the output of the commands that launch a VM. */
#ifndef TCCP_CLI_VM_LAUNCH_H
#define TCCP_CLI_VM_LAUNCH_H

#include "cli/common/connect.h"
#include "cli/disk/disk_options.h"

#include "lib/protocol/vm/vm_spec.h"

/* They are derived from vm_fields[] before main() runs, and never change afterwards. */
extern struct option_spec vm_launch_options[], vm_import_options[], vm_copy_options[],
    vm_restore_options[];

/* Launches from the backup in `directory`. `session` and `copy_name` are NULL for an import. */
enum exit_code vm_launch_backup(struct cli *cli, struct client_session *session,
                                const char *directory, const char *copy_name);
/* Reports what would stand against a copy of `former`, before its backup is made. */
enum exit_code vm_launch_foresee(const struct cli *cli, struct client_session *session,
                                 const char *copy_name, const struct vm_spec *former,
                                 uint64_t disk_size);

/* clang-format off */
#define EXPORT_OPTIONS                                                                             \
    {"snapshot", 0, "SNAPSHOT",                                                                    \
     "export this snapshot of each disk (default: take temporary snapshots)"},                     \
    {"complete", 0, NULL,                                                                          \
     "fail rather than skip a kernel profile, or a data disk that --leave-out does not name"},     \
    {"allow-incomplete", 0, NULL, "skip those with a warning, even in a context from `join`"},     \
    {"from", 0, "DIR",                                                                             \
     "where the nodes' export directory is mounted on this machine (default: the same path as "    \
     "on the nodes)"},                                                                             \
    {"image", 0, "DIR",                                                                            \
     "the directory with the VM's image (default: the location given at launch)"},                 \
    {"key-file", 0, "FILE",                                                                        \
     "write the backup's key to this file (default: vm.key in the backup's directory)"}
#define BUCKET_OPTIONS                                                                             \
    {"region", 0, "REGION", "the bucket's S3 region (default: the login file's; without one, WebDAV)"},         \
    {"login-file", 0, "FILE", "the bucket's login: KEY:SECRET, AWS's credentials file or CSV, or a .env file"},       \
    {"ca", 0, "FILE", "trust this CA for the bucket's server (default: the system's)"}
#define BACKUP_SOURCE_OPTIONS                                                                      \
    {"from", 0, "URL|DIR",                                                                         \
     "the bucket, or a local copy of it (default: the VM's destination, or else the image store)"},\
    BUCKET_OPTIONS,                                                                                \
    {"launched-by", 0, "KEY",                                                                      \
     "accept only a VM that this key id or public key file launched (default: ask, unless you did)"}
#define KEY_FILE_OPTION                                                                            \
    {"key-file", 0, "FILE", "the image's key (default: vm.key in the image's directory)"}
/* clang-format on */

#endif
