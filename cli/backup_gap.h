/*
 * A backup has a VM's first disk only. Who makes one of a VM with second disks is told so, even
 * with -q, and so is who imports it: their names are a box (vm_box.h) in its folder.
 */
#ifndef TCCP_CLI_BACKUP_GAP_H
#define TCCP_CLI_BACKUP_GAP_H

#include "cli/image_work.h"

#include "proto/admin.pb-c.h"

/* These two do nothing for a VM without second disks. work: signed. Failures are reported. */
void backup_gap_warn(const struct cli *cli, const Tccp__VmStatus *vm);
enum exit_code backup_gap_store(const struct cli *cli, const Tccp__VmStatus *vm,
                                const struct image_work *work);
/* Warns of what was stored, if anything was. */
enum exit_code backup_gap_tell(const struct cli *cli, const struct image_folder *backup,
                               struct view image_key);

#endif
