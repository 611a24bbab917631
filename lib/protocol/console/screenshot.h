/* The answer to a query for a guest's screen: a PNG file that QEMU has written. */
#ifndef TCCP_PROTOCOL_SCREENSHOT_H
#define TCCP_PROTOCOL_SCREENSHOT_H

#include "lib/base/bytes.h"

/* The guest's 4 MiB of video memory hold half as many, at four bits each. */
enum { SCREENSHOT_PIXEL_COUNT_MAX = 16 * 1024 * 1024 };

struct screenshot_size {
    uint32_t width, height;
};

/* Checks that the file is a complete sequence of PNG chunks, and that a viewer would not have to
 * unpack more pixels than the limit. It does not look at the pixels. STATUS_MALFORMED. */
WARN_UNUSED enum status screenshot_parse(struct view png, struct screenshot_size *ret_size);

#endif
