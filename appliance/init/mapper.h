/* The kernel's device mapper, for devices with one target. `control` is /dev/mapper/control. The
 * functions set errno on failure. */
#ifndef TCCP_APPLIANCE_MAPPER_H
#define TCCP_APPLIANCE_MAPPER_H

#include "lib/base/status.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { MAPPER_SECTOR_SIZE = 512, MAPPER_TEXT_SIZE = 512 };

bool mapper_create(int control, const char *name, dev_t *ret_device);
/* Gives a device its table, or replaces the one in use. The parameters may hold a key. */
PRINTF_LIKE(5, 6)
bool mapper_load(int control, const char *name, uint64_t size, const char *target,
                 const char *format, ...);
/* Reads the target's status line, without touching any drive. */
bool mapper_status(int control, const char *name, char ret_text[MAPPER_TEXT_SIZE]);
void mapper_remove(int control, const char *name);

#endif
