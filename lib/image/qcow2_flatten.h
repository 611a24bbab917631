/*
 * SANS-IO. A new disk image, which holds what one qcow2 image over another shows. It rests on
 * nothing, and has no cluster of zeroes. By default it is qcow2 with LUKS inside, and only a
 * cluster at a time exists in the clear.
 */
#ifndef TCCP_IMAGE_QCOW2_FLATTEN_H
#define TCCP_IMAGE_QCOW2_FLATTEN_H

#include "lib/image/image_progress.h"
#include "lib/image/qcow2_reader.h"

/* The two plain forms need neither a passphrase nor entropy. */
enum flat_form {
    FLAT_SEALED,
    FLAT_PLAIN_QCOW2,
    FLAT_PLAIN_RAW, /* The caller cuts or extends the file to the disk's size. */
};

struct qcow2_flattening {
    enum flat_form form;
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
