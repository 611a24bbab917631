/* Loads the kernel's drivers, and then closes the kernel for the rest of this boot. */
#ifndef TCCP_APPLIANCE_KERNEL_H
#define TCCP_APPLIANCE_KERNEL_H

#include "appliance/init/panel.h"

#include <sys/types.h>

#define VOLUME_DEVICE "/dev/volume"

/* Loads the modules that /etc/modules names, and the drivers of the devices that are there now. */
void kernel_load_drivers(struct panel *panel);

/*
 * Locks the kernel's settings, replaces /dev with the few devices that programs need, and reduces
 * init's own privilege. Any other device must have been opened before. `volume` becomes
 * VOLUME_DEVICE. Returns NULL, or the step that failed with errno set.
 */
const char *kernel_close(dev_t volume);

/* Reads a short file of /proc, /sys or /run as a string. Returns an empty view on failure. */
struct view kernel_file_read(const char *path, char *buffer, size_t size);

#endif
