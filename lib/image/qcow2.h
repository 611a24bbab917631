/*
 * An empty qcow2 image of version 3, with or without LUKS inside, as bytes (QEMU's
 * docs/interop/qcow2.txt): the format's numbers, the start of such a file, and its header's parser.
 */
#ifndef TCCP_IMAGE_QCOW2_H
#define TCCP_IMAGE_QCOW2_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"
#include "lib/crypto/luks1.h"

enum {
    QCOW2_MAGIC = 0x514649fb,
    QCOW2_VERSION = 3,
    QCOW2_CRYPT_NONE = 0,
    QCOW2_CRYPT_LUKS = 2,
    QCOW2_INCOMPATIBLE_DIRTY = 1,
    QCOW2_SECTOR_SIZE = 512, /* disks are a multiple of it */
    QCOW2_CLUSTER_BITS = 16, /* of the images that we make */
    QCOW2_CLUSTER_SIZE = 1 << QCOW2_CLUSTER_BITS,
    /* An entry of the first table is for a span: a cluster of entries, each for a cluster of the
     * disk. */
    QCOW2_ENTRY_SIZE = 8,
    QCOW2_SPAN_CLUSTERS = QCOW2_CLUSTER_SIZE / QCOW2_ENTRY_SIZE,
    QCOW2_REFCOUNT_SIZE = 2,
    QCOW2_HEADER_LENGTH = 104,
    QCOW2_SIZE_OFFSET = 24, /* of the disk's size in the header */
    QCOW2_EXTENSION_CRYPTO = 0x0537be77,
    QCOW2_EXTENSION_END = 0,
};
/* The first clusters of an image that we make. */
enum { QCOW2_AT_HEADER, QCOW2_AT_REFCOUNT_TABLE, QCOW2_AT_REFCOUNTS, QCOW2_AT_LUKS };
/* Of an entry: its cluster is counted once. */
#define QCOW2_ENTRY_COPIED (UINT64_C(1) << 63)

static inline uint64_t qcow2_cluster_count(uint64_t size)
{
    return (size + QCOW2_CLUSTER_SIZE - 1) / QCOW2_CLUSTER_SIZE;
}

static inline uint64_t qcow2_span_count(uint64_t size)
{
    return (qcow2_cluster_count(size) + QCOW2_SPAN_CLUSTERS - 1) / QCOW2_SPAN_CLUSTERS;
}

/* Of a disk that we make. QEMU goes further; its first table then takes a megabyte of memory. */
#define QCOW2_DISK_SIZE_MAX (UINT64_C(64) << 40)

/*
 * The image is what ret_head has, and zeros from there to a size of ret_size bytes. It holds
 * nothing, names no other file, and is opened with the passphrase (1 to LUKS1_PASSPHRASE_SIZE_MAX
 * bytes). disk_size: a multiple of QCOW2_SECTOR_SIZE, from that to QCOW2_DISK_SIZE_MAX. The same
 * arguments give the same bytes. STATUS_CRYPTO, STATUS_NO_MEMORY.
 */
WARN_UNUSED enum status qcow2_format(uint64_t disk_size, struct view passphrase,
                                     const struct luks1_entropy *entropy, struct bytes *ret_head,
                                     uint64_t *ret_size);
/* The same around a header of luks1_format(). With an empty one the image is not encrypted, and its
 * head is three clusters of 64 KiB. STATUS_NO_MEMORY. */
WARN_UNUSED enum status qcow2_lay_out(uint64_t disk_size, struct view luks, struct bytes *ret_head,
                                      uint64_t *ret_size);

struct qcow2_header {
    uint64_t disk_size; /* bytes: some sectors */
    uint32_t cluster_bits, crypt_method;
    uint32_t l1_entry_count; /* these two are not checked */
    uint64_t l1_offset;
};
/* Of the file's first bytes. REFUSAL_MALFORMED unless it is of version 3, names no other file and
 * needs no feature. */
WARN_UNUSED enum status qcow2_header_parse(struct view bytes, struct qcow2_header *ret_header,
                                           struct refusal *ret_refusal);

#endif
