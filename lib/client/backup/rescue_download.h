/*
 * A rescue that fetches the disks' files from their nodes, through the coordinator.
 *
 * Invariants:
 * - It never chooses between two copies of a disk: the caller has to name one.
 * - The downloaded files are encrypted, and are removed whatever the result.
 */
#ifndef TCCP_CLIENT_RESCUE_DOWNLOAD_H
#define TCCP_CLIENT_RESCUE_DOWNLOAD_H

#include "lib/client/backup/backup.h"

/* As backup_rescue(), but request->disks are names or ids of VMs, disks or copies, and the request
 * has a session. */
enum exit_code backup_rescue_from_nodes(const struct rescue_request *request,
                                        struct backup_result *ret_result);

#endif
