/*
 * Decides whether a new VM gets a key share, and for which service (docs/guide/key-share.md).
 *
 * Invariants:
 * - SHARE-7: Only the owner's --no-share lifts the requirement of a backup, an image or a context.
 * - Nothing that the coordinator sends has a part in the decision.
 */
#ifndef TCCP_CLIENT_LAUNCH_SHARE_H
#define TCCP_CLIENT_LAUNCH_SHARE_H

#include "lib/client/launch/launch_job.h"

enum { SHARE_LEVEL = 9 };

/* Completes launch->spec, in which a share implies the host profile. It does no I/O. */
enum exit_code launch_share_resolve(struct launch_job *launch);
/* Fails if a repeated launch should have a share, and its record has none. */
enum exit_code launch_share_check_record(const struct launch_job *launch);
/* Chooses the service's key unless the specification has one, and tells the user what follows. */
enum exit_code launch_share_begin(struct launch_job *launch, bool is_dry_run);

#endif
