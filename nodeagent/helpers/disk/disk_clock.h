/* The time within tccp-disk, which has no loop of libuv to ask. */
#ifndef TCCP_NODEAGENT_DISK_CLOCK_H
#define TCCP_NODEAGENT_DISK_CLOCK_H

#include "lib/base/bytes.h"

#include <time.h>

static inline uint64_t disk_now_ms(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

#endif
