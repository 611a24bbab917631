/*
 * Sweeps the deleted disks of one storage, on a thread of its own. They stay for DISK_KEPT_DAYS, so
 * that their owners can still rescue them (ADR 164). The storage holds the only state, so all nodes
 * that share it can sweep it.
 */
#ifndef TCCP_NODEAGENT_KEPT_DISKS_H
#define TCCP_NODEAGENT_KEPT_DISKS_H

#include "nodeagent/storage/storage.h"

struct uv_loop_s;
struct kept_disks;

/* The storage must outlive the result. If it is NULL, so is the result. */
WARN_UNUSED enum status kept_disks_open(struct uv_loop_s *loop, const struct storage *storage,
                                        struct kept_disks **ret_kept);
/* Waits for the thread. Accepts NULL. */
void kept_disks_close(struct kept_disks *kept);

#endif
