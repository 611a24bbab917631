#include "lib/appliance/drive_survey.h"

#include "lib/appliance/drive.h"
#include "lib/appliance/sysfs.h"

#include <ctype.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { SYSFS_SECTOR_SIZE = 512, SCSI_PAGE_HEADER_SIZE = 4 };

static void serial_copy(const char *text, char ret_serial[DRIVE_SERIAL_SIZE])
{
    size_t length;

    text += strspn(text, " ");
    for (length = strlen(text); length > 0 && text[length - 1] == ' '; length--) {
    }
    (void)snprintf(ret_serial, DRIVE_SERIAL_SIZE, "%.*s", (int)length, text);
    for (char *at = ret_serial; *at; at++) {
        if (!isalnum((unsigned char)*at) && *at != '-' && *at != '.') {
            *at = '_';
        }
    }
}

/* NVMe, virtio and SCSI each have their own place for it. SATA and SAS drives count as SCSI. */
static void serial_read(const char *directory, char ret_serial[DRIVE_SERIAL_SIZE])
{
    serial_copy(sysfs_line(directory, "device/serial").text, ret_serial);
    if (!*ret_serial) {
        serial_copy(sysfs_line(directory, "serial").text, ret_serial);
    }
    if (!*ret_serial) {
        serial_copy(sysfs_line(directory, "device/vpd_pg80").text + SCSI_PAGE_HEADER_SIZE,
                    ret_serial);
    }
}

void drive_survey_take(const char *root, struct drive_survey *ret_survey)
{
    char pattern[PATH_MAX];
    glob_t found = {0};

    /* Loop and device-mapper devices have no such link. */
    (void)snprintf(pattern, sizeof pattern, "%s/sys/block/*/device", root);
    (void)glob(pattern, 0, NULL, &found);
    ret_survey->count = 0;
    for (size_t i = 0; i < found.gl_pathc && ret_survey->count < DRIVE_COUNT_MAX; i++) {
        struct surveyed_drive *drive = &ret_survey->drives[ret_survey->count];
        char *directory = found.gl_pathv[i];

        *strrchr(directory, '/') = '\0';
        (void)snprintf(drive->name, sizeof drive->name, "%s", strrchr(directory, '/') + 1);
        drive->size = sysfs_number(directory, "size") * SYSFS_SECTOR_SIZE;
        drive->sector_size = (unsigned)sysfs_number(directory, "queue/logical_block_size");
        drive->sequence = sysfs_number(directory, "diskseq");
        /* A hidden device is one path to a drive that is also listed by itself. */
        if (drive->size > 0 && sysfs_number(directory, "hidden") == 0) {
            serial_read(directory, drive->serial);
            ret_survey->count++;
        }
    }
    globfree(&found);
}

const struct surveyed_drive *drive_survey_find(const struct drive_survey *survey,
                                               const char *serial)
{
    for (size_t i = 0; *serial && i < survey->count; i++) {
        if (strcasecmp(survey->drives[i].serial, serial) == 0) {
            return &survey->drives[i];
        }
    }
    return NULL;
}

const char *drive_mirror_objection(const struct surveyed_drive *drive, uint64_t volume_size,
                                   unsigned sector_size)
{
    if (!drive) {
        return "is not in this machine";
    }
    if (drive->sector_size != sector_size) {
        return "has another sector size than the host's drive";
    }
    return drive->size < DRIVE_SIZE_MIN || drive_volume_size(drive->size) < volume_size
               ? "is smaller than the host's drive"
               : NULL;
}
