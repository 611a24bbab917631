/*
 * Seals and signs what a launch sends (docs/internals/protocol.md, section 4, steps 1 and 2).
 *
 * Invariant: K_VM is sealed only to the key that the job's verified bundle endorses, and to the
 * VM's owners.
 */
#ifndef TCCP_CLIENT_LAUNCH_SEAL_H
#define TCCP_CLIENT_LAUNCH_SEAL_H

#include "lib/client/disk/disk_key.h"
#include "lib/client/launch/launch_job.h"

/* Gives the job a new VM id, key and request. Its record keeps the bundle and the statement. */
enum exit_code launch_seal(struct launch_job *launch);

/* `body` points into the rest of the struct, and into the job. */
struct launch_message {
    Tccp__VmLaunch body;
    struct disk_key keys[SECOND_DISK_COUNT_MAX];
    struct bytes boxes[SECOND_DISK_COUNT_MAX];
    Tccp__LaunchDisk disks[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
};
void launch_message_free(struct launch_message *message);
DEFINE_OWN_VALUE(launch_message, launch_message_free)

/* Draws the keys of the data disks. *message starts as zeroes, and must be freed in either case. */
enum exit_code launch_message_make(const struct launch_job *launch, struct launch_message *message);

#endif
