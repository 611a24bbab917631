/*
 * Disk space that a member holds, and gives back when something else has filled the file system.
 * The file has no name, so a member that restarts finds the space free before it writes anything.
 */
#ifndef TCCP_TCD_BALLAST_H
#define TCCP_TCD_BALLAST_H

#include <stdint.h>

/* It starts as zeroes. */
struct ballast {
    uint64_t size; /* In bytes. The descriptor is open only while this is not 0. */
    int fd;
};

/* Releases it if less than `needed` bytes are free, and allocates it if there is plenty of room.
 * A file system that cannot allocate in advance gets none. */
void ballast_adjust(struct ballast *ballast, const char *directory, uint64_t needed);
void ballast_release(struct ballast *ballast);

#endif
