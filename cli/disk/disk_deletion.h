/* Whether the files of a deleted disk are kept for a rescue, and how commands say so. */
#ifndef TCCP_CLI_DISK_DELETION_H
#define TCCP_CLI_DISK_DELETION_H

#include "cli/common/cli.h"

#include "proto/admin.pb-c.h"

/* clang-format off */
#define ERASE_NOW_OPTION                                                                           \
    {"erase-now", 0, NULL, "erase the disk's files at once, instead of keeping them for a rescue"}
/* clang-format on */

/* In all of these, the disk may be NULL. */
bool disk_deletion_keeps(const struct cli *cli, const Tccp__LastingDisk *disk);
/* Explains what will happen, if the user is about to be asked for confirmation. */
void disk_deletion_announce(const struct cli *cli, const Tccp__LastingDisk *disk);
/* Explains how to get back the disk with this id, which was deleted and is kept. */
void disk_deletion_note_kept(const struct cli *cli, ProtobufCBinaryData id);

#endif
