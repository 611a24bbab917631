/*
 * SANS-IO. A new qcow2 image with LUKS inside, which holds what one image over another shows. It
 * rests on nothing, and has no cluster of zeroes. Only a cluster at a time exists in the clear.
 */
#ifndef TCCP_IMAGE_QCOW2_FLATTEN_H
#define TCCP_IMAGE_QCOW2_FLATTEN_H

#include "lib/image/image_progress.h"
#include "lib/image/qcow2_reader.h"

struct qcow2_flattening {
    struct qcow2_reader *top, *base; /* either may be NULL */
    /* Of the new image; these three as for qcow2_format(). The disk is no smaller than theirs. */
    uint64_t disk_size;
    struct view passphrase;
    const struct luks1_entropy *entropy;
    /* To a file that is empty at first. Its failures are handed on. */
    enum status (*write)(void *argument, uint64_t offset, struct view data);
    void *argument;
    const struct image_progress *progress;
};

/* Refused as by qcow2_reader_read(), and with TOO_LARGE where the file would pass 16 TiB. */
WARN_UNUSED enum status qcow2_flatten(const struct qcow2_flattening *job,
                                      struct refusal *ret_refusal);

#endif
