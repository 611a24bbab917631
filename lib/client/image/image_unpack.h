/* A disk that comes compressed, or as the only one in a tar or zip archive. Blocks. */
#ifndef TCCP_CLIENT_IMAGE_UNPACK_H
#define TCCP_CLIENT_IMAGE_UNPACK_H

#include "lib/image/disk_format.h"
#include "lib/image/image_progress.h"

enum { UNPACKED_NAME_SIZE = 256 };
/* Bytes. A few that are packed can stand for more zeroes than anybody would wait for. */
#define UNPACKED_SIZE_MAX (UINT64_C(4) << 40)

/*
 * Takes one packing off, into the empty file at target_fd, with holes for zeroes. `name` is that of
 * the source, and comes to end as that of what was in it. Refusals: NO_DISK_IMAGE, NO_ROOM,
 * TOO_LARGE. STATUS_CLOSED: cancelled.
 */
WARN_UNUSED enum status image_extract(int source_fd, enum disk_packing packing, int target_fd,
                                      const struct image_progress *progress,
                                      char name[UNPACKED_NAME_SIZE], struct refusal *ret_refusal);

#endif
