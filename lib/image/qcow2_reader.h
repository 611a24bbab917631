/*
 * SANS-IO. The clusters of a qcow2 image that anybody may have written. It reads the one file that
 * it is given, whatever that names, and keeps the first table (1 MiB at most) and one of the
 * second.
 */
#ifndef TCCP_IMAGE_QCOW2_READER_H
#define TCCP_IMAGE_QCOW2_READER_H

#include "lib/base/refusal.h"
#include "lib/image/qcow2.h"

struct qcow2_source {
    /* Of a cluster that begins below `size`; what lies beyond the file's end reads as zeroes. Its
     * failures are handed on. */
    enum status (*read)(void *argument, uint64_t offset, uint8_t ret_data[QCOW2_CLUSTER_SIZE]);
    void *argument;
    uint64_t size; /* bytes */
};

struct qcow2_reader;
/* passphrase: of its LUKS; empty: it has to be in the clear. REFUSAL_MALFORMED, also for other
 * clusters than ours and for a wrong passphrase. */
WARN_UNUSED enum status qcow2_reader_open(const struct qcow2_source *source, struct view passphrase,
                                          struct qcow2_reader **ret_reader,
                                          struct refusal *ret_refusal);
void qcow2_reader_free(struct qcow2_reader *reader);
DEFINE_OWN_POINTER(qcow2_reader, qcow2_reader_free)

/* Bytes, QCOW2_DISK_SIZE_MAX at most. */
uint64_t qcow2_reader_disk_size(const struct qcow2_reader *reader);
/* False: all clusters of that span are absent. */
bool qcow2_reader_has_span(const struct qcow2_reader *reader, uint64_t span);

enum qcow2_content {
    QCOW2_ABSENT, /* what lies beneath the image shows; so it is beyond the disk's end */
    QCOW2_ZEROES,
    QCOW2_DATA, /* in ret_data, with zeroes behind the disk's end */
};
/* The disk's cluster of that number. REFUSAL_MALFORMED, also for one that is compressed. */
WARN_UNUSED enum status qcow2_reader_read(struct qcow2_reader *reader, uint64_t cluster,
                                          uint8_t ret_data[QCOW2_CLUSTER_SIZE],
                                          enum qcow2_content *ret_content,
                                          struct refusal *ret_refusal);

#endif
