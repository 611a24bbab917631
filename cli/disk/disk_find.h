/* Which disk is meant. Failures are reported. */
#ifndef TCCP_CLI_DISK_FIND_H
#define TCCP_CLI_DISK_FIND_H

#include "cli/disk/listed_disk.h"
#include "cli/vm/vm.h"

/* clang-format off */
#define DISK_OPTION {"disk", 0, "DISK", "use this data disk (default: the boot disk)"}
/* clang-format on */

/* The VM's lasting disk that --disk names, or its first. */
enum exit_code vm_disk_choose(const struct cli *cli, const char *what, const Tccp__VmStatus *vm,
                              struct listed_disk *ret_disk);
/* Its second disk of that name. */
enum exit_code vm_disk_named(const struct cli *cli, const Tccp__VmStatus *vm, const char *name,
                             struct listed_disk *ret_disk);
/* For who waits: the same disk in a later answer. It is a failure that the VM has it no more. */
enum exit_code vm_disk_again(const struct cli *cli, const struct listed_disk *disk,
                             const Tccp__VmStatus *vm, struct listed_disk *ret_disk);

/* An error of usage unless a second disk can be called so. `what`: "DISK". */
enum exit_code disk_name_check(const struct cli *cli, const char *what, const char *name);

/* Second disks that the caller may see: all, or those that the word may name. */
enum exit_code disks_ask(const struct cli *cli, struct client_session *session, const char *word,
                         Tccp__AdminResponse **ret_response);
/* The one that a name, or the beginning of an id, means: among those of the VM's first owner, or
 * without a VM within the caller's name scope. *ret_disk points into *ret_response, which the
 * caller frees in either case. */
enum exit_code disk_look_up(const struct cli *cli, struct client_session *session, const char *word,
                            const Tccp__VmStatus *vm, Tccp__AdminResponse **ret_response,
                            const Tccp__LastingDisk **ret_disk);

static inline struct listed_owner disk_listed_owner(const Tccp__LastingDisk *disk)
{
    return (struct listed_owner){protobuf_view(disk->customer), disk->customer_name};
}

#endif
