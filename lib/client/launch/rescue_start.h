/*
 * Starts a VM from a rescue image (docs/guide/repair.md).
 *
 * Invariants:
 * - The image's signature is verified first, because its guest gets all of the VM's disks.
 * - The key of an image that is reserved for closed hosts goes only to a VM that requires them.
 * - A wait succeeds only if the node has proved that it runs this image.
 */
#ifndef TCCP_CLIENT_RESCUE_START_H
#define TCCP_CLIENT_RESCUE_START_H

#include "lib/client/vm/vm_goal.h"

struct rescue_start {
    const char *directory;   /* of the sealed image */
    const char *key_file;    /* NULL: vm.key in that directory */
    const char *location;    /* NULL: the image store, or else that directory */
    const char *signed_by;   /* NULL: the caller */
    const char *node;        /* NULL: the coordinator chooses */
    bool needs_closed_hosts; /* even if the image is not reserved */
    bool accepts_rollback;
};

/* First waits for a stop that is in progress. target->if_needed has no effect. */
enum exit_code client_vm_start_rescue(struct client_session *session,
                                      const struct vm_target *target,
                                      const struct rescue_start *request, struct vm_result *result);

#endif
