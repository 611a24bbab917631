/*
 * The blob of one disk of a backup, from what the disk began as and the files that its node has
 * handed out. Those lie where others may write, and are taken by the state that the coordinator
 * remembers. Nothing in the clear goes into a file. Failures are reported.
 */
#ifndef TCCP_CLI_BACKUP_DISK_H
#define TCCP_CLI_BACKUP_DISK_H

#include "cli/backup/backup_source.h"
#include "cli/backup/export_copy.h"
#include "cli/backup/rescue_keys.h"

#include "lib/protocol/disk/backup_settings.h"

/* Seals what the guest saw as the work's disk, or as its next second one, from the files in --from,
 * the copy's folder or the image store. */
enum exit_code backup_seal_disk(const struct cli *cli, const struct backup_source *source,
                                const struct export_copy *copy, struct image_work *work);
/* The same from a disk's own directory, in whichever state its files are. If `disk` is NULL, the
 * result holds only what the source began as. */
enum exit_code backup_seal_rescued(const struct cli *cli, const struct backup_source *source,
                                   const struct rescued_disk *disk, struct image_work *work);
/* The work must have been signed. */
enum exit_code backup_seal_settings(const struct cli *cli, const struct backup_settings *settings,
                                    const struct image_work *work);

#endif
