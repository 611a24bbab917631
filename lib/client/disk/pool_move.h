/* Moves a stopped VM's local disks into its node's Ceph pool. Failures are reported. */
#ifndef TCCP_CLIENT_POOL_MOVE_H
#define TCCP_CLIENT_POOL_MOVE_H

#include "lib/client/session/session.h"

/* Waits for the copy, and then discards the local files. It can be repeated after an interruption
 * at any point. *ret_has_moved is false if the disks were in shared storage already. */
enum exit_code client_pool_move(struct client_session *session, const Tccp__VmStatus *vm,
                                bool *ret_has_moved);

#endif
