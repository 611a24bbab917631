/*
 * Changes that apply to boot disks and data disks alike.
 *
 * Invariant: an owner accepts exactly the state that was listed, whatever has happened since.
 */
#ifndef TCCP_CLIENT_DISK_CHANGE_H
#define TCCP_CLIENT_DISK_CHANGE_H

#include "lib/client/disk/disk_find.h"
#include "lib/client/vm/vm_goal.h"

/* A NULL name means the boot disk. `size` is the new total in bytes. */
enum exit_code client_disk_resize(struct client_session *session, const struct vm_target *target,
                                  const char *name, uint64_t size, struct vm_result *result);

/* Gets the states to show to the owner of a refused disk, or reports why none can be accepted. */
enum exit_code disk_accept_review(const struct client_context *client, const char *word,
                                  const struct listed_disk *disk, struct disk_state *ret_remembered,
                                  struct disk_state *ret_found);
/* The next start uses the files that were found. The response holds Done. */
enum exit_code client_disk_accept(struct client_session *session, const struct listed_disk *disk,
                                  Tccp__AdminResponse **ret_response);

#endif
