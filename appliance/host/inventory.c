#include "appliance/host/inventory.h"

#include "lib/appliance/sysfs.h"

#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { GIGABYTE = 1000 * 1000 * 1000 };

PRINTF_LIKE(2, 3) static void line_add(struct inventory_list *list, const char *format, ...)
{
    va_list arguments;

    if (list->count < INVENTORY_LINE_COUNT_MAX) {
        va_start(arguments, format);
        (void)vsnprintf(list->lines[list->count++], INVENTORY_LINE_SIZE, format, arguments);
        va_end(arguments);
    }
}

static const char *drive_use(const struct mirror_status *mirror, const char *name)
{
    if (strcmp(mirror->drives[1], name) == 0) {
        return mirror->state == MIRROR_REBUILDING ? "rebuilding" : "in-use";
    }
    return strcmp(mirror->drives[0], name) == 0 ? "in-use" : "unused";
}

/* A drive that has failed keeps its counter after it has disappeared. */
static void drive_errors_add(const struct init_status *init, struct inventory_list *errors)
{
    bool is_listed[2] = {false, !*init->mirror.drives[1]};

    for (size_t i = 0; i < DRIVE_ERRORS_COUNT_MAX && init->drive_errors[i].count > 0; i++) {
        line_add(errors, "%s=%" PRIu64, init->drive_errors[i].name, init->drive_errors[i].count);
        for (size_t k = 0; k < ARRAY_SIZE(is_listed); k++) {
            is_listed[k] |= strcmp(init->mirror.drives[k], init->drive_errors[i].name) == 0;
        }
    }
    for (size_t k = 0; k < ARRAY_SIZE(is_listed); k++) {
        if (!is_listed[k]) {
            line_add(errors, "%s=0", init->mirror.drives[k]);
        }
    }
}

/* A machine without ECC, or without a driver for its memory controller, has no counters. */
static void memory_errors_add(const char *root, struct inventory_list *errors)
{
    uint64_t corrected = 0, uncorrected = 0;
    char pattern[PATH_MAX];
    glob_t controllers = {0};

    (void)snprintf(pattern, sizeof pattern, "%s/sys/devices/system/edac/mc/mc[0-9]*", root);
    (void)glob(pattern, 0, NULL, &controllers);
    for (size_t i = 0; i < controllers.gl_pathc; i++) {
        corrected += sysfs_number(controllers.gl_pathv[i], "ce_count");
        uncorrected += sysfs_number(controllers.gl_pathv[i], "ue_count");
    }
    if (controllers.gl_pathc > 0) {
        line_add(errors, "memory-corrected=%" PRIu64, corrected);
        line_add(errors, "memory-uncorrected=%" PRIu64, uncorrected);
    }
    globfree(&controllers);
}

void inventory_take(const char *root, const struct nic_survey *nics,
                    const struct drive_survey *drives, const struct init_status *init,
                    struct host_inventory *ret_inventory)
{
    ret_inventory->nics.count = ret_inventory->drives.count = ret_inventory->errors.count = 0;
    for (size_t i = 0; i < drives->count; i++) {
        const struct surveyed_drive *drive = &drives->drives[i];

        line_add(&ret_inventory->drives, "%s %s %" PRIu64 "GB %s", drive->name,
                 *drive->serial ? drive->serial : "-", drive->size / GIGABYTE,
                 drive_use(&init->mirror, drive->name));
    }
    drive_errors_add(init, &ret_inventory->errors);
    memory_errors_add(root, &ret_inventory->errors);
    for (size_t i = 0; i < nics->count; i++) {
        const struct surveyed_nic *nic = &nics->nics[i];

        line_add(&ret_inventory->nics, "%s %s %s", nic->name, mac_show(nic->mac).text,
                 nic_link_name(nic->link));
        if (nic->link != NIC_UNUSED) {
            line_add(&ret_inventory->errors, "%s=%" PRIu64, nic->name, nic->errors);
        }
    }
}
