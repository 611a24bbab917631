/* What a second disk may be called. The guest sees the name as the disk's serial number. PURE. */
#ifndef TCCP_PROTOCOL_SECOND_DISK_NAME_H
#define TCCP_PROTOCOL_SECOND_DISK_NAME_H

#include "lib/base/typed.h"

#include <string.h>

enum { SECOND_DISK_NAME_LENGTH_MAX = 20 }; /* of a serial number in virtio */

static inline bool second_disk_name_is_valid(const char *name)
{
    return typed_is_valid(TYPED_MANIFEST_NAME, name, NULL) &&
           strlen(name) <= SECOND_DISK_NAME_LENGTH_MAX;
}

#endif
