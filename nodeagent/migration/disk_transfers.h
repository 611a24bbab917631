/*
 * This node's part in moving detached disks (docs/internals/disk-protocol.md, "Moving a detached
 * disk"). Each attempt is a job (nodeagent/disk/disk_jobs.h).
 *
 * Invariants:
 * - A disk has at most one attempt at a time, and none begins while a VM or a job has its files.
 * - An attempt ends with the registration under which it began.
 * - Nothing is retried here. The coordinator repeats its command, which begins the next attempt.
 */
#ifndef TCCP_NODEAGENT_DISK_TRANSFERS_H
#define TCCP_NODEAGENT_DISK_TRANSFERS_H

#include "nodeagent/disk/disk_service.h"
#include "nodeagent/migration/migration_port.h"

struct disk_transfers;

/* What it points to outlives the transfers. */
struct disk_transfers_config {
    const struct uplink *uplink;
    struct disk_service *disks;
    const struct storage *storage; /* of local disks */
    struct migration_port *port;   /* NULL: this node can only send */
    const char *address;           /* of that port */
};

struct disk_transfers *disk_transfers_new(const struct disk_transfers_config *config);
/* The attempts end with disk_service_stop(), which has to precede the port's end. Accepts NULL. */
void disk_transfers_free(struct disk_transfers *transfers);

/* Handles VM_ACTION_TRANSFER. */
void disk_transfers_command(struct disk_transfers *transfers, const struct digest *disk,
                            const Tccp__VmCommand *command);

#endif
