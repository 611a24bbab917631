#include "lib/image/disk_extent.h"

#include "lib/base/arithmetic.h"

#include <inttypes.h>

enum { SECTOR_SIZE = DISK_FORMAT_SECTOR_SIZE, HEADER_SIZE = 512, CHUNK_SIZE = 4096 };

/*
 * Each of these formats cuts the disk into clusters, and finds them in the file through a table. In
 * some, a directory points to many tables. This describes one image in those terms.
 */
struct walk {
    const struct disk_file *file;
    struct refusal *refusal;
    uint64_t budget; /* bytes of tables that may still be read */
    uint64_t disk_size, cluster_size;
    size_t entry_size;      /* in a table of clusters */
    uint64_t table_entries; /* in each table that a directory points to */
    uint64_t base;          /* where the clusters of a VDI begin */
    bool is_compressed;     /* all clusters of a VMDK */
};

/* `index` counts the clusters, or the tables, of the whole disk. `entry` starts at that entry. */
typedef enum status (*entry_visitor)(struct walk *walk, uint64_t index, struct reader entry);

static uint64_t parts_of(uint64_t size, uint64_t part_size)
{
    return size / part_size + (size % part_size != 0);
}

static enum status require(const struct walk *walk, uint64_t offset, uint64_t size)
{
    if (offset <= walk->file->size && size <= walk->file->size - offset) {
        return STATUS_OK;
    }
    return refuse(walk->refusal, REFUSAL_NO_DISK_IMAGE,
                  "cut short: it refers to data beyond its %" PRIu64
                  " bytes; download or copy it again",
                  walk->file->size);
}

static enum status table_visit(struct walk *walk, uint64_t offset, size_t entry_size,
                               uint64_t first, uint64_t count, entry_visitor visit)
{
    uint8_t chunk[CHUNK_SIZE];

    TRY(require(walk, offset, min_u64(count, UINT64_MAX / entry_size) * entry_size));
    if (count * entry_size > walk->budget) {
        return refuse(walk->refusal, REFUSAL_NO_DISK_IMAGE, "damaged: its tables overlap");
    }
    walk->budget -= count * entry_size;
    for (uint64_t done = 0; done < count;) {
        const size_t size = (size_t)min_u64((count - done) * entry_size, sizeof chunk);

        if (!walk->file->read(walk->file->context, offset + done * entry_size, size, chunk)) {
            return STATUS_IO;
        }
        for (size_t at = 0; at < size; at += entry_size) {
            TRY(visit(walk, first + done++, reader_of((struct view){chunk + at, entry_size})));
        }
    }
    return STATUS_OK;
}

static uint64_t cluster_count(const struct walk *walk)
{
    return parts_of(walk->disk_size, walk->cluster_size);
}

/* The disk's last cluster may be stored only as far as the disk goes. */
static uint64_t stored_size(const struct walk *walk, uint64_t cluster)
{
    return min_u64(walk->cluster_size, walk->disk_size - cluster * walk->cluster_size);
}

static enum status directory_visit(struct walk *walk, uint64_t offset, size_t entry_size,
                                   entry_visitor visit)
{
    return table_visit(walk, offset, entry_size, 0,
                       parts_of(cluster_count(walk), walk->table_entries), visit);
}

/* The table at this place of the directory; offset 0 means that there is none. */
static enum status clusters_visit(struct walk *walk, uint64_t table, uint64_t offset,
                                  entry_visitor visit)
{
    const uint64_t first = table * walk->table_entries;

    return offset == 0
               ? STATUS_OK
               : table_visit(walk, offset, walk->entry_size, first,
                             min_u64(walk->table_entries, cluster_count(walk) - first), visit);
}

static uint64_t number_at(struct view header, size_t offset, size_t size, bool is_big_endian)
{
    uint64_t number = 0;

    for (size_t i = 0; i < size; i++) {
        number = number << 8 | header.data[offset + (is_big_endian ? i : size - 1 - i)];
    }
    return number;
}

/* --- qcow2: QEMU's docs/interop/qcow2.txt --- */

static const uint64_t qcow2_offset_mask = UINT64_C(0x00fffffffffffe00);

static enum status qcow2_cluster(struct walk *walk, uint64_t cluster, struct reader entry)
{
    enum { COMPRESSED_BIT = 62, SUBCLUSTER_COUNT = 32 };
    const uint64_t word = reader_u64(&entry), offset = word & qcow2_offset_mask;
    uint64_t size = word & 1 ? 0 : stored_size(walk, cluster); /* Bit 0: it reads as zeroes. */

    if (word >> COMPRESSED_BIT & 1) {
        const unsigned count_bits = (unsigned)__builtin_ctzll(walk->cluster_size) - 8;
        const unsigned offset_bits = COMPRESSED_BIT - count_bits;
        const uint64_t start = word & ((UINT64_C(1) << offset_bits) - 1);
        const uint64_t more_sectors = word >> offset_bits & ((UINT64_C(1) << count_bits) - 1);

        /* The file may end anywhere in the last sector. */
        return require(walk, start - start % SECTOR_SIZE, more_sectors * SECTOR_SIZE + 1);
    }
    if (entry.left > 0) {
        const uint32_t allocated = (uint32_t)reader_u64(&entry);
        const unsigned count =
            allocated ? SUBCLUSTER_COUNT - (unsigned)__builtin_clz(allocated) : 0;

        size = min_u64(size, walk->cluster_size / SUBCLUSTER_COUNT * count);
    }
    return offset == 0 || size == 0 ? STATUS_OK : require(walk, offset, size);
}

static enum status qcow2_table(struct walk *walk, uint64_t table, struct reader entry)
{
    return clusters_visit(walk, table, reader_u64(&entry) & qcow2_offset_mask, qcow2_cluster);
}

static enum status qcow2_walk(struct walk *walk, struct view header)
{
    enum { BITS_MIN = 9, BITS_MAX = 21, EXTENDED_ENTRIES = 1 << 4 };
    const uint64_t bits = number_at(header, 20, 4, true);
    const uint64_t features =
        number_at(header, 4, 4, true) >= 3 ? number_at(header, 72, 8, true) : 0;

    if (bits < BITS_MIN || bits > BITS_MAX) {
        return STATUS_OK;
    }
    walk->cluster_size = UINT64_C(1) << bits;
    walk->disk_size = number_at(header, 24, 8, true);
    walk->entry_size = features & EXTENDED_ENTRIES ? 16 : 8;
    walk->table_entries = walk->cluster_size / walk->entry_size;
    return directory_visit(walk, number_at(header, 40, 8, true), 8, qcow2_table);
}

/* --- QED: QEMU's docs/interop/qed_spec.txt --- */

static enum status qed_cluster(struct walk *walk, uint64_t cluster, struct reader entry)
{
    const uint64_t offset = reader_u64_le(&entry);

    return offset <= 1 ? STATUS_OK : require(walk, offset, stored_size(walk, cluster));
}

static enum status qed_table(struct walk *walk, uint64_t table, struct reader entry)
{
    return clusters_visit(walk, table, reader_u64_le(&entry), qed_cluster);
}

static enum status qed_walk(struct walk *walk, struct view header)
{
    walk->cluster_size = number_at(header, 4, 4, false);
    walk->disk_size = number_at(header, 48, 8, false);
    walk->entry_size = 8;
    walk->table_entries = walk->cluster_size * number_at(header, 8, 4, false) / walk->entry_size;
    return walk->table_entries == 0
               ? STATUS_OK
               : directory_visit(walk, number_at(header, 40, 8, false), 8, qed_table);
}

/* --- VMDK: VMware's "Virtual Disk Format 5.0" --- */

static enum status vmdk_cluster(struct walk *walk, uint64_t cluster, struct reader entry)
{
    const uint64_t sector = reader_u32_le(&entry);

    /* Compressed data has a checksum of its own. */
    return sector <= 1 ? STATUS_OK
                       : require(walk, sector * SECTOR_SIZE,
                                 walk->is_compressed ? 1 : stored_size(walk, cluster));
}

static enum status vmdk_table(struct walk *walk, uint64_t table, struct reader entry)
{
    return clusters_visit(walk, table, (uint64_t)reader_u32_le(&entry) * SECTOR_SIZE, vmdk_cluster);
}

static enum status vmdk_walk(struct walk *walk, struct view header)
{
    enum { COMPRESSED = 1 << 16 };
    const uint64_t directory = number_at(header, 56, 8, false);

    walk->is_compressed = (number_at(header, 8, 4, false) & COMPRESSED) != 0;
    walk->disk_size = number_at(header, 12, 8, false) * SECTOR_SIZE;
    walk->cluster_size = number_at(header, 20, 8, false) * SECTOR_SIZE;
    walk->entry_size = 4;
    walk->table_entries = number_at(header, 44, 4, false);
    return directory == UINT64_MAX || walk->cluster_size == 0 || walk->table_entries == 0
               ? STATUS_OK
               : directory_visit(walk, directory * SECTOR_SIZE, 4, vmdk_table);
}

/* --- VDI and Parallels, which have one table --- */

static enum status vdi_cluster(struct walk *walk, uint64_t cluster, struct reader entry)
{
    const uint64_t block = reader_u32_le(&entry);

    /* The two highest numbers mean unallocated and discarded. */
    return block >= UINT32_MAX - 1
               ? STATUS_OK
               : require(walk, walk->base + block * walk->cluster_size, stored_size(walk, cluster));
}

static enum status vdi_walk(struct walk *walk, struct view header)
{
    walk->base = number_at(header, 344, 4, false);
    walk->disk_size = number_at(header, 368, 8, false);
    walk->cluster_size = number_at(header, 376, 4, false);
    return walk->cluster_size == 0 ? STATUS_OK
                                   : table_visit(walk, number_at(header, 340, 4, false), 4, 0,
                                                 cluster_count(walk), vdi_cluster);
}

static enum status parallels_cluster(struct walk *walk, uint64_t cluster, struct reader entry)
{
    const uint64_t number = reader_u32_le(&entry);

    return number == 0 ? STATUS_OK
                       : require(walk, number * walk->cluster_size, stored_size(walk, cluster));
}

static enum status parallels_walk(struct walk *walk, struct view header)
{
    enum { TABLE_OFFSET = 64 };

    walk->cluster_size = number_at(header, 28, 4, false) * SECTOR_SIZE;
    walk->disk_size = number_at(header, 36, 8, false) * SECTOR_SIZE;
    return walk->cluster_size == 0
               ? STATUS_OK
               : table_visit(walk, TABLE_OFFSET, 4, 0,
                             min_u64(cluster_count(walk), number_at(header, 32, 4, false)),
                             parallels_cluster);
}

enum status disk_extent_check(enum disk_format format, const struct disk_file *file,
                              struct refusal *ret_refusal)
{
    static enum status (*const walks[DISK_VHD + 1])(struct walk *, struct view) = {
        [DISK_QCOW2] = qcow2_walk,         [DISK_QED] = qed_walk,
        [DISK_VMDK] = vmdk_walk,           [DISK_VDI] = vdi_walk,
        [DISK_PARALLELS] = parallels_walk,
    };
    struct walk walk = {.file = file, .refusal = ret_refusal, .budget = file->size};
    uint8_t header[HEADER_SIZE];

    if (!walks[format]) {
        return STATUS_OK;
    }
    TRY(require(&walk, 0, sizeof header));
    return file->read(file->context, 0, sizeof header, header)
               ? walks[format](&walk, VIEW_OF_ARRAY(header))
               : STATUS_IO;
}
