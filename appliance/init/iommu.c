#include "appliance/init/iommu.h"

#include "appliance/init/kernel.h"
#include "lib/appliance/init_link.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static bool attribute_begins(const char *device, const char *name, const char *prefix)
{
    char path[PATH_MAX], text[32];
    struct view value;

    (void)snprintf(path, sizeof path, "%s/%s", device, name);
    value = kernel_file_read(path, text, sizeof text);
    return value.size > 0 && view_begins_with(value, prefix);
}

/* The firmware's tables usually leave out the host bridge and the IOMMU itself. A device chooses
 * its own class, so the class never excuses one that the kernel has given an identity mapping. */
static bool is_part_of_chipset(const char *device)
{
    return !attribute_begins(device, "iommu_group/type", "") &&
           (attribute_begins(device, "class", "0x06") || attribute_begins(device, "class", "0x08"));
}

void iommu_check(const char *devices_directory, char *ret_fault)
{
    char pattern[PATH_MAX];
    glob_t devices = {0};
    bool is_active = false;

    ret_fault[0] = '\0';
    (void)snprintf(pattern, sizeof pattern, "%s/*", devices_directory);
    (void)glob(pattern, 0, NULL, &devices);
    for (size_t i = 0; i < devices.gl_pathc; i++) {
        const char *device = devices.gl_pathv[i];

        if (attribute_begins(device, "iommu_group/type", "DMA")) {
            is_active = true;
        } else if (!is_part_of_chipset(device)) {
            (void)snprintf(ret_fault, INIT_SENTENCE_SIZE,
                           "the IOMMU does not restrict the PCI device %s; remove that device, or "
                           "disable it in the firmware's setup",
                           device + strlen(devices_directory) + 1);
        }
    }
    globfree(&devices);
    if (!is_active) {
        (void)snprintf(
            ret_fault, INIT_SENTENCE_SIZE,
            "no IOMMU is active; turn on VT-d or AMD-Vi in the firmware's setup, or give a "
            "virtual host an Intel IOMMU (in QEMU: -device intel-iommu)");
    }
}
