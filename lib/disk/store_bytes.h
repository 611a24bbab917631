/* The store builds its bytes where they are used: in aligned buffers, and with no allocation. */
#ifndef TCCP_DISK_STORE_BYTES_H
#define TCCP_DISK_STORE_BYTES_H

#include "lib/base/bytes.h"

/* Writes into the caller's memory, which has to suffice. Never to be freed or taken. */
static inline struct writer store_writer_at(uint8_t *data, size_t size)
{
    return (struct writer){.data = data, .capacity = size, .size_max = size};
}

#endif
