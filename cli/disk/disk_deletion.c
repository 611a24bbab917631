#include "cli/disk/disk_deletion.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/protocol/disk/disk_retention.h"

bool disk_deletion_keeps(const struct cli *cli, const Tccp__LastingDisk *disk)
{
    return disk_is_kept(disk, option_is_set(cli, "erase-now"));
}

void disk_deletion_announce(const struct cli *cli, const Tccp__LastingDisk *disk)
{
    if (!disk || !can_ask(cli)) {
        return;
    }
    if (disk_deletion_keeps(cli, disk)) {
        note(cli, "The disk's files will be kept for up to %d days, unless you pass --erase-now.",
             DISK_KEPT_DAYS);
    } else {
        note(cli, "The disk's files will be erased at once, and cannot be rescued.");
    }
}

void disk_deletion_note_kept(const struct cli *cli, ProtobufCBinaryData id)
{
    note(cli,
         "the disk's encrypted files are kept for %d days, unless their storage is full or runs "
         "short of space; to get the "
         "data back, run `tccpctl vm rescue --from-nodes %s --out DIR`, which needs the VM's image",
         DISK_KEPT_DAYS, hex_short(protobuf_view(id)).text);
}
