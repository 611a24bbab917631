/* Brings a detached local disk to the node of a VM. The move continues without the client. */
#ifndef TCCP_CLIENT_DISK_MOVE_H
#define TCCP_CLIENT_DISK_MOVE_H

#include "lib/client/disk/disk_find.h"

/* Begins or joins the move, and waits for its end, with progress. */
enum exit_code disk_move_to_vm(struct client_session *session, const Tccp__LastingDisk *disk,
                               const Tccp__VmStatus *vm);

#endif
