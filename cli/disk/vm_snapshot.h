/* The snapshots of a VM's disk, as the coordinator lists them. */
#ifndef TCCP_CLI_VM_SNAPSHOT_H
#define TCCP_CLI_VM_SNAPSHOT_H

#include "cli/common/vm_command.h"

#include "lib/client/disk/snapshot.h"

/* What the two arguments and --disk or --all-disks name, as vm_look_up_once() finds it. A disk that
 * lacks the snapshot is left out, or with `needs_all` reported. *ret_set points into *ret_response.
 */
enum exit_code snapshot_look_up(const struct cli *cli, const char *what, bool needs_all,
                                Tccp__AdminResponse **ret_response, struct snapshot_set *ret_set);

#endif
