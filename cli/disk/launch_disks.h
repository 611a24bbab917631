/* The second disks that a launch gives its VM: those of its image, if that is a backup, but for
 * those of --leave-out. Failures are reported. */
#ifndef TCCP_CLI_LAUNCH_DISKS_H
#define TCCP_CLI_LAUNCH_DISKS_H

#include "cli/common/vm_command.h"

#include "lib/client/base/launch_record.h"
#include "lib/client/disk/disk_key.h"
#include "lib/client/image/image_folder.h"

/* Before anybody is asked. lasts: the VM's first disk. */
enum exit_code launch_disks_check(const struct cli *cli, const struct image_folder *image,
                                  bool lasts);

struct launch_disks {
    unsigned count;
    struct disk_key keys[SECOND_DISK_COUNT_MAX];
    struct bytes boxes[SECOND_DISK_COUNT_MAX];
    Tccp__LaunchDisk messages[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
};
void launch_disks_free(struct launch_disks *disks);
DEFINE_OWN_VALUE(launch_disks, launch_disks_free)

/* Draws their keys, for the VM of that record, and adds them to `message`, which then points into
 * *disks. *disks: zeroes, and to be freed in either case. */
enum exit_code launch_disks_make(const struct cli *cli, const struct client_session *session,
                                 const struct launch_record *record, struct view image_key,
                                 struct launch_disks *disks, Tccp__VmLaunch *message);

#endif
