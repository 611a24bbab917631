/*
 * The free space of a node's directories, which the node reports with each renewal. It is only the
 * node's word. It serves monitoring and the choice of a node, and nothing that protects a key.
 */
#ifndef TCCP_PROTOCOL_STORAGE_SPACE_H
#define TCCP_PROTOCOL_STORAGE_SPACE_H

#include "lib/protocol/disk/storage_role.h"

#include <stdbool.h>
#include <stdint.h>

/* Bytes of a file system. The size is 0 if the directory is absent, or could not be measured. */
struct directory_space {
    uint64_t size, free;
};

struct storage_space {
    struct directory_space directories[STORAGE_ROLE_COUNT];
};

static inline bool directory_space_is_low(const struct directory_space *space)
{
    return space->free < space->size / 10;
}

/* Less than a twentieth is free, and less than 1 GiB. */
static inline bool directory_space_is_full(struct directory_space space)
{
    return space.free < space.size / 20 && space.free < UINT64_C(1) << 30;
}

static inline bool storage_space_is_low(const struct storage_space *space)
{
    bool is_low = false;

    for (unsigned role = 0; role < STORAGE_ROLE_COUNT; role++) {
        is_low |= directory_space_is_low(&space->directories[role]);
    }
    return is_low;
}

#endif
