/* Reads the small files in which the kernel describes a device. */
#ifndef TCCP_APPLIANCE_SYSFS_H
#define TCCP_APPLIANCE_SYSFS_H

#include "lib/base/bytes.h"

struct sysfs_line {
    char text[128];
};

/* The start of DIRECTORY/NAME, with a NUL in place of the first newline. Only zeroes follow what
 * was read, and the text is empty if the file cannot be read. */
struct sysfs_line sysfs_line(const char *directory, const char *name);
/* The decimal number at the start of that file, or 0. */
uint64_t sysfs_number(const char *directory, const char *name);

#endif
