/*
 * The data disks that a backup was made without. The importer is told so, even
 * with -q: their names are a box (vm_box.h) in its folder.
 */
#ifndef TCCP_CLIENT_BACKUP_GAP_H
#define TCCP_CLIENT_BACKUP_GAP_H

#include "lib/client/image/image_work.h"

#include "proto/admin.pb-c.h"

/* Of one that --leave-out does not name: says why it cannot come along, even with -q. */
void backup_gap_warn(const struct client_context *client, const char *name, const char *why);
/* Does nothing where none is left out. work: signed. Failures are reported. */
enum exit_code backup_gap_store(const struct client_context *client, const Tccp__VmStatus *vm,
                                const struct image_work *work);
/* Warns of what was stored, if anything was. */
enum exit_code backup_gap_tell(const struct client_context *client,
                               const struct image_folder *backup, struct view image_key);

#endif
