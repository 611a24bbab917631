#include "appliance/init/volume_mirror.h"

#include "appliance/init/mapper.h"
#include "lib/appliance/drive.h"
#include "lib/base/log.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#define DEVICE_NAME "drives"

/* The kernel slows a rebuild down whenever there is other work. Its default limit would slow it
 * down on an idle host too. */
enum { REBUILD_RATE_MAX_KIB = 2 << 20 };

static const char *const metadata_names[] = {"metadata0", "metadata1"};
static const char *const data_names[] = {"data0", "data1"};

bool volume_mirror_open(struct volume_mirror *mirror, uint64_t size)
{
    *mirror = (struct volume_mirror){.control = open("/dev/mapper/control", O_RDWR | O_CLOEXEC),
                                     .size = size};
    return mirror->control >= 0 && mapper_create(mirror->control, DEVICE_NAME, &mirror->device);
}

void volume_mirror_unlock(struct volume_mirror *mirror, struct view volume_key)
{
    struct sha256 hash;

    sha256_init(&hash);
    sha256_update(&hash, view_string("tccp mirror metadata"));
    sha256_update(&hash, volume_key);
    mirror->secret = sha256_final(&hash);
    mirror->has_secret = true;
    secret_wipe(&hash, sizeof hash);
}

static bool area_load(const struct volume_mirror *mirror, const char *name, dev_t drive)
{
    return mapper_load(mirror->control, name, mirror->size, "linear", "%u:%u %d", major(drive),
                       minor(drive), DRIVE_VOLUME_OFFSET / MAPPER_SECTOR_SIZE);
}

static bool metadata_load(const struct volume_mirror *mirror, uint8_t position, dev_t drive,
                          uint64_t generation)
{
    char hex[HEX_SIZE(SHA256_SIZE)];
    struct sha256 hash;
    struct digest key;
    bool is_loaded;

    sha256_init(&hash);
    sha256_update(&hash, digest_view(&mirror->secret));
    sha256_update(&hash, (struct view){(const uint8_t *)&generation, sizeof generation});
    sha256_update(&hash, (struct view){&position, 1});
    key = sha256_final(&hash);
    hex_encode(digest_view(&key), hex);
    /* The kernel reads its bitmap in the drive's own sectors, so these must not be larger. */
    is_loaded = mapper_load(mirror->control, metadata_names[position], DRIVE_MIRROR_SIZE, "crypt",
                            "aes-xts-plain64 %s 0 %u:%u %d", hex, major(drive), minor(drive),
                            DRIVE_MIRROR_OFFSET / MAPPER_SECTOR_SIZE);
    secret_wipe(&hash, sizeof hash);
    secret_wipe(&key, sizeof key);
    secret_wipe(hex, sizeof hex);
    return is_loaded;
}

static void halves_remove(const struct volume_mirror *mirror)
{
    const int error = errno;

    for (size_t position = 0; position < 2; position++) {
        mapper_remove(mirror->control, metadata_names[position]);
        mapper_remove(mirror->control, data_names[position]);
    }
    errno = error;
}

bool volume_mirror_use_one(struct volume_mirror *mirror, dev_t drive)
{
    if (!area_load(mirror, DEVICE_NAME, drive)) {
        return false;
    }
    if (TAKE(mirror->is_mirrored)) {
        halves_remove(mirror);
    }
    return true;
}

bool volume_mirror_use_two(struct volume_mirror *mirror, dev_t first, dev_t second,
                           uint64_t generation, bool rebuilds)
{
    dev_t metadata[2] = {0}, data[2] = {0};
    bool is_good = true;

    ASSERT(mirror->has_secret && !mirror->is_mirrored);
    for (uint8_t position = 0; is_good && position < 2; position++) {
        const dev_t drive = position == 0 ? first : second;

        is_good = mapper_create(mirror->control, metadata_names[position], &metadata[position]) &&
                  mapper_create(mirror->control, data_names[position], &data[position]) &&
                  metadata_load(mirror, position, drive, generation) &&
                  area_load(mirror, data_names[position], drive);
    }
    mirror->is_mirrored =
        is_good &&
        mapper_load(mirror->control, DEVICE_NAME, mirror->size, "raid",
                    "raid1 %d 0 max_recovery_rate %d%s 2 %u:%u %u:%u %u:%u %u:%u", rebuilds ? 5 : 3,
                    REBUILD_RATE_MAX_KIB, rebuilds ? " rebuild 1" : "", major(metadata[0]),
                    minor(metadata[0]), major(data[0]), minor(data[0]), major(metadata[1]),
                    minor(metadata[1]), major(data[1]), minor(data[1]));
    if (!mirror->is_mirrored) {
        log_event(LOG_ERROR, "mirror-not-started", "error=\"%s\"", strerror(errno));
        halves_remove(mirror);
    }
    return mirror->is_mirrored;
}

struct mirror_health mirror_health_of(const char *status)
{
    char states[3] = "", ratio[48] = "", action[16] = "", *end;
    uint64_t done, total;

    if (sscanf(status, "raid1 2 %2s %47s %15s", states, ratio, action) != 3) {
        return (struct mirror_health){0};
    }
    done = strtoull(ratio, &end, 10);
    total = *end == '/' ? strtoull(end + 1, NULL, 10) : 0;
    return (struct mirror_health){
        .has_failed = {states[0] == 'D', states[1] == 'D'},
        .is_in_sync = {states[0] == 'A', states[1] == 'A'},
        .is_idle = strcmp(action, "idle") == 0,
        .is_complete =
            strcmp(states, "AA") == 0 && total > 0 && done == total && strcmp(action, "idle") == 0,
        .percent = done < total ? (unsigned)(100.0 * (double)done / (double)total) : 100};
}

struct mirror_health volume_mirror_health(const struct volume_mirror *mirror)
{
    char status[MAPPER_TEXT_SIZE];

    return mirror->is_mirrored && mapper_status(mirror->control, DEVICE_NAME, status)
               ? mirror_health_of(status)
               : (struct mirror_health){0};
}
