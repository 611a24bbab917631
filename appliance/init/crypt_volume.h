/*
 * The host's volume: ext4 on plain dm-crypt. There is no LUKS header, because the operator could
 * write one. lib/appliance/volume.h says where the key comes from.
 *
 * The file system is never repaired. Its checksums depend on a UUID that the operator does not
 * know, and fsck would give a replayed block a valid one.
 *
 * Whoever has the seed and the drive can write any file system. Its symbolic links are never
 * followed, because one into /proc would make the agent copy a guest's memory as if it were a file.
 */
#ifndef TCCP_APPLIANCE_CRYPT_VOLUME_H
#define TCCP_APPLIANCE_CRYPT_VOLUME_H

#include "appliance/init/panel.h"
#include "appliance/init/volume_mirror.h"

#include <sys/types.h>

struct crypt_volume {
    struct panel *panel;
    int control;
    dev_t lower, device;
    uint64_t size;
    bool is_mounted;
    struct digest key_digest;
};

/* Creates the device, without a key. Sets errno on failure. */
bool crypt_volume_open(struct panel *panel, const struct volume_mirror *lower,
                       struct crypt_volume *ret_volume);

/* Mounts the file system, or a new one. Returns NULL, or the step that failed. */
const char *crypt_volume_mount(struct crypt_volume *volume, struct view key, bool formats);
bool crypt_volume_unmount(struct crypt_volume *volume);

#endif
