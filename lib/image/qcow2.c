#include "lib/image/qcow2.h"

#include <inttypes.h>

enum {
    L1_ENTRY_DISK_SIZE = QCOW2_SPAN_CLUSTERS * QCOW2_CLUSTER_SIZE,
    REFCOUNT_ORDER = 4, /* 16 bits each */
};

/* Where what lies, in clusters; the first table comes last, since its size is the disk's. */
enum {
    LUKS_CLUSTER_COUNT = (LUKS1_AREA_SIZE + QCOW2_CLUSTER_SIZE - 1) / QCOW2_CLUSTER_SIZE,
    AT_L1_MAX = QCOW2_AT_LUKS + LUKS_CLUSTER_COUNT,
    L1_CLUSTER_COUNT_MAX =
        (QCOW2_DISK_SIZE_MAX / L1_ENTRY_DISK_SIZE * QCOW2_ENTRY_SIZE + QCOW2_CLUSTER_SIZE - 1) /
        QCOW2_CLUSTER_SIZE,
};
_Static_assert(AT_L1_MAX + L1_CLUSTER_COUNT_MAX <= QCOW2_CLUSTER_SIZE / QCOW2_REFCOUNT_SIZE,
               "one cluster of reference counts is enough");
_Static_assert(QCOW2_DISK_SIZE_MAX / L1_ENTRY_DISK_SIZE <= UINT32_MAX, "entries are counted in 32");

enum { CLUSTER_BITS_MIN = 9, CLUSTER_BITS_MAX = 21 };
enum { HEAD_SIZE = QCOW2_AT_LUKS * QCOW2_CLUSTER_SIZE + LUKS1_SIZE };

static uint64_t offset_of(uint64_t cluster)
{
    return cluster * QCOW2_CLUSTER_SIZE;
}

static void pad_to(struct writer *writer, uint64_t cluster)
{
    static const uint8_t zeros[4096];

    while (writer->status == STATUS_OK && writer->size < offset_of(cluster)) {
        size_t left = (size_t)offset_of(cluster) - writer->size;

        writer_view(writer, (struct view){zeros, left < sizeof zeros ? left : sizeof zeros});
    }
}

static uint64_t l1_cluster(bool has_luks)
{
    return has_luks ? AT_L1_MAX : QCOW2_AT_LUKS;
}

static void write_header(struct writer *writer, uint64_t disk_size, uint32_t l1_entry_count,
                         bool has_luks)
{
    writer_u32(writer, QCOW2_MAGIC);
    writer_u32(writer, QCOW2_VERSION);
    writer_u64(writer, 0); /* no backing file */
    writer_u32(writer, 0);
    writer_u32(writer, QCOW2_CLUSTER_BITS);
    writer_u64(writer, disk_size);
    writer_u32(writer, has_luks ? QCOW2_CRYPT_LUKS : QCOW2_CRYPT_NONE);
    writer_u32(writer, l1_entry_count);
    writer_u64(writer, offset_of(l1_cluster(has_luks)));
    writer_u64(writer, offset_of(QCOW2_AT_REFCOUNT_TABLE));
    writer_u32(writer, 1); /* its clusters */
    writer_u32(writer, 0); /* no snapshots */
    writer_u64(writer, 0);
    writer_u64(writer, 0); /* features: incompatible, compatible, cleared by who does not know */
    writer_u64(writer, 0);
    writer_u64(writer, 0);
    writer_u32(writer, REFCOUNT_ORDER);
    writer_u32(writer, QCOW2_HEADER_LENGTH);
    ASSERT(writer->status != STATUS_OK || writer->size == QCOW2_HEADER_LENGTH);
    if (has_luks) {
        writer_u32(writer, QCOW2_EXTENSION_CRYPTO);
        writer_u32(writer, 2 * sizeof(uint64_t));
        writer_u64(writer, offset_of(QCOW2_AT_LUKS));
        writer_u64(writer, LUKS1_AREA_SIZE);
    }
    writer_u32(writer, QCOW2_EXTENSION_END);
    writer_u32(writer, 0);
}

enum status qcow2_lay_out(uint64_t disk_size, struct view luks, struct bytes *ret_head,
                          uint64_t *ret_size)
{
    OWN(writer) struct writer writer = writer_new(HEAD_SIZE);
    const bool has_luks = luks.size > 0;
    uint64_t l1_entry_count = qcow2_span_count(disk_size);
    uint64_t cluster_count =
        l1_cluster(has_luks) + qcow2_cluster_count(l1_entry_count * QCOW2_ENTRY_SIZE);

    ASSERT(disk_size > 0 && disk_size % QCOW2_SECTOR_SIZE == 0 && disk_size <= QCOW2_DISK_SIZE_MAX);
    write_header(&writer, disk_size, (uint32_t)l1_entry_count, has_luks);
    pad_to(&writer, QCOW2_AT_REFCOUNT_TABLE);
    writer_u64(&writer, offset_of(QCOW2_AT_REFCOUNTS));
    pad_to(&writer, QCOW2_AT_REFCOUNTS);
    for (uint64_t i = 0; i < cluster_count; i++) {
        writer_u16(&writer, 1);
    }
    pad_to(&writer, QCOW2_AT_LUKS);
    writer_view(&writer, luks);
    TRY(writer_take(&writer, ret_head));
    *ret_size = offset_of(cluster_count);
    return STATUS_OK;
}

enum status qcow2_header_parse(struct view bytes, struct qcow2_header *ret_header,
                               struct refusal *ret_refusal)
{
    struct reader reader = reader_of(bytes);
    const uint32_t magic = reader_u32(&reader), version = reader_u32(&reader);
    const uint64_t backing_offset = reader_u64(&reader);
    const uint32_t backing_size = reader_u32(&reader);
    struct qcow2_header header;
    uint64_t incompatible;

    header.cluster_bits = reader_u32(&reader);
    header.disk_size = reader_u64(&reader);
    header.crypt_method = reader_u32(&reader);
    header.l1_entry_count = reader_u32(&reader);
    header.l1_offset = reader_u64(&reader);
    (void)reader_view(&reader, 24); /* refcount_table_offset to snapshots_offset */
    incompatible = reader_u64(&reader);
    if (reader.bad || magic != QCOW2_MAGIC || version != QCOW2_VERSION) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a qcow2 image of version 3");
    }
    if (backing_offset || backing_size) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the image is dependent on another file");
    }
    if (incompatible & ~(uint64_t)QCOW2_INCOMPATIBLE_DIRTY) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "features 0x%" PRIx64 ": an external data file, or damage", incompatible);
    }
    if (header.disk_size == 0 || header.disk_size % QCOW2_SECTOR_SIZE ||
        header.cluster_bits < CLUSTER_BITS_MIN || header.cluster_bits > CLUSTER_BITS_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "sizes that do not make sense");
    }
    *ret_header = header;
    return STATUS_OK;
}
