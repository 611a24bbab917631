#include "appliance/init/crypt_volume.h"

#include "appliance/init/kernel.h"
#include "appliance/init/mapper.h"
#include "appliance/init/spawn.h"
#include "lib/appliance/init_link.h"
#include "lib/appliance/volume.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fsverity.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define DEVICE_NAME "volume"

bool crypt_volume_open(struct panel *panel, const struct volume_mirror *lower,
                       struct crypt_volume *ret_volume)
{
    *ret_volume = (struct crypt_volume){
        .panel = panel, .control = lower->control, .lower = lower->device, .size = lower->size};
    return mapper_create(lower->control, DEVICE_NAME, &ret_volume->device);
}

static bool key_load(const struct crypt_volume *volume, struct view key)
{
    char hex[HEX_SIZE(VOLUME_KEY_SIZE)];
    bool is_loaded;

    ASSERT(key.size == VOLUME_KEY_SIZE);
    hex_encode(key, hex);
    is_loaded = mapper_load(volume->control, DEVICE_NAME, volume->size, "crypt",
                            "aes-xts-plain64 %s 0 %u:%u 0 1 sector_size:4096", hex,
                            major(volume->lower), minor(volume->lower));
    secret_wipe(hex, sizeof hex);
    return is_loaded;
}

static bool file_system_make(const struct crypt_volume *volume)
{
    return spawn_tool(volume->panel, PRIVILEGE_FILE_SYSTEM,
                      SPAWN_ARGUMENTS("mke2fs", "-q", "-F", "-t", "ext4", "-b", "4096", "-m", "0",
                                      "-i", "65536", "-O", "metadata_csum,64bit", "-E",
                                      "nodiscard,root_owner=65534:65534", VOLUME_DEVICE),
                      -1) == 0;
}

static bool state_directory_make(const char *path)
{
    return (mkdir(path, 0700) == 0 || errno == EEXIST) &&
           lchown(path, HOST_SERVICE_UID, HOST_SERVICE_UID) == 0;
}

bool crypt_volume_unmount(struct crypt_volume *volume)
{
    volume->is_mounted = volume->is_mounted && umount(HOST_VOLUME_DIRECTORY) != 0;
    return !volume->is_mounted;
}

static bool file_system_mount(struct crypt_volume *volume)
{
    volume->is_mounted = mount(VOLUME_DEVICE, HOST_VOLUME_DIRECTORY, "ext4",
                               MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOSYMFOLLOW | MS_NOATIME,
                               "errors=remount-ro") == 0;
    return volume->is_mounted;
}

static bool file_system_lacks_verity(void)
{
    OWN(fd) int root = open(HOST_VOLUME_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return ioctl(root, FS_IOC_MEASURE_VERITY, &(struct fsverity_digest){0}) != 0 &&
           errno == EOPNOTSUPP;
}

/*
 * New volumes and those of release 0.3 get fs-verity in the same way. The first mount lets the
 * kernel replay the journal, which tune2fs would otherwise do. If tune2fs fails, the agent finds
 * the feature missing and refuses to start.
 */
static bool file_system_mount_with_verity(struct crypt_volume *volume)
{
    if (file_system_mount(volume) && file_system_lacks_verity() && crypt_volume_unmount(volume)) {
        (void)spawn_tool(volume->panel, PRIVILEGE_FILE_SYSTEM,
                         SPAWN_ARGUMENTS("tune2fs", "-O", "verity", VOLUME_DEVICE), -1);
        return file_system_mount(volume);
    }
    return volume->is_mounted;
}

const char *crypt_volume_mount(struct crypt_volume *volume, struct view key, bool formats)
{
    const struct digest key_digest = sha256(key);

    if (volume->is_mounted && !formats) {
        return digest_equal(&key_digest, &volume->key_digest) ? NULL : "comparing its key";
    }
    /* It is mounted here only if the service died between the format and the label. */
    if (!crypt_volume_unmount(volume)) {
        return "unmounting it";
    }
    if (!key_load(volume, key)) {
        return "setting up dm-crypt";
    }
    if (formats && !file_system_make(volume)) {
        return "creating its file system";
    }
    if (!file_system_mount_with_verity(volume)) {
        return "mounting its file system";
    }
    volume->key_digest = key_digest;
    if (!state_directory_make(HOST_VOLUME_DIRECTORY "/tcd") ||
        !state_directory_make(HOST_VOLUME_DIRECTORY "/nodeagent")) {
        (void)crypt_volume_unmount(volume);
        return "creating its directories";
    }
    sync();
    log_event(LOG_NOTICE, "volume-mounted", "formatted=%s", formats ? "yes" : "no");
    return NULL;
}
