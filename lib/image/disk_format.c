#include "lib/image/disk_format.h"

#include "lib/base/character.h"
#include "lib/base/fields.h"
#include "lib/image/qcow2.h"

#include <string.h>
#include <strings.h>

/* How each format begins. */
static const struct {
    const char *name, *driver;
    const char *magic;
    size_t magic_size;
    size_t offset;
} formats[] = {
    [DISK_RAW] = {"raw", "raw", "", 0, 0},
    [DISK_QCOW2] = {"qcow2", "qcow2", "QFI\xfb", 4, 0},
    [DISK_VMDK] = {"VMDK", "vmdk", "KDMV", 4, 0},
    [DISK_VHDX] = {"VHDX", "vhdx", "vhdxfile", 8, 0},
    [DISK_VDI] = {"VDI", "vdi", "\x7f\x10\xda\xbe", 4, 64},
    [DISK_QED] = {"QED", "qed", "QED\0", 4, 0},
    [DISK_PARALLELS] = {"Parallels", "parallels", "WithouFreSpacExt", 16, 0},
    [DISK_VHD] = {"VHD", "vpc", "conectix", 8, 0}, /* in the last sector, and perhaps the first */
};

static const struct {
    const char *magic;
    size_t magic_size, offset;
} packings[] = {
    [DISK_GZIP] = {"\x1f\x8b\x08", 3, 0},
    [DISK_XZ] = {"\3757zXZ", 5, 0},
    [DISK_BZIP2] = {"BZh", 3, 0},
    [DISK_ZSTD] = {"\x28\xb5\x2f\xfd", 4, 0},
    [DISK_LZ4] = {"\x04\x22\x4d\x18", 4, 0},
    [DISK_ZIP] = {"PK\x03\x04", 4, 0},
    [DISK_TAR] = {"ustar", 5, 257},
};
static const char *const packed_endings[] = {"gz",  "xz",  "bz2", "zst", "zstd", "lz4",
                                             "zip", "tar", "tgz", "ova", "box"};

/* What people hand over instead of a disk; what can be unpacked, where it is packed twice. */
static const struct {
    const char *magic;
    size_t magic_size, offset;
    const char *what;
} others[] = {
    {"\x1f\x8b\x08", 3, 0, "compressed: unpack it first (gunzip)"},
    {"\xfd"
     "7zXZ",
     5, 0, "compressed: unpack it first (unxz)"},
    {"BZh", 3, 0, "compressed: unpack it first (bunzip2)"},
    {"\x28\xb5\x2f\xfd", 4, 0, "compressed: unpack it first (unzstd)"},
    {"\x04\x22\x4d\x18", 4, 0, "compressed: unpack it first (unlz4)"},
    {"PK\x03\x04", 4, 0, "an archive: unpack it first (unzip)"},
    {"PK\x07\x08", 4, 0, "one part of a split archive: join and unpack it first (7z x)"},
    {"LZIP\x01", 5, 0, "compressed: unpack it first (lzip -d)"},
    {"\x89LZO", 4, 0, "compressed: unpack it first (lzop -d)"},
    {"\x02\x21\x4c\x18", 4, 0, "compressed: unpack it first (unlz4)"},
    {"\x5d\0\0\x80\0", 5, 0, "compressed: unpack it first (unlzma)"},
    {"Salted__", 8, 0, "encrypted: decrypt it first (openssl enc -d)"},
    {"\x8c\x0d\x04\x09", 4, 0, "encrypted: decrypt it first (gpg -d)"},
    {"age-encryption.org/", 19, 0, "encrypted: decrypt it first (age -d)"},
    {"version https://git-lfs", 23, 0, "only a pointer of Git LFS: get the file (git lfs pull)"},
    {"<?xml ", 6, 0, "a text, not a disk: XML, such as a server's error or a VM's description"},
    {"7z\xbc\xaf", 4, 0, "an archive: unpack it first (7z x)"},
    {"ustar", 5, 257, "an archive: unpack it first (tar -xf)"},
    {"# Disk DescriptorFile", 21, 0,
     "only the description of a VMDK whose data is in other files: merge them first (qemu-img "
     "convert)"},
    {"COWD", 4, 0, "an old VMDK: convert it first (qemu-img convert)"},
    {"WithoutFreeSpace", 16, 0, "an old Parallels image: convert it first (qemu-img convert)"},
    {"Rar!\x1a", 5, 0, "an archive: unpack it first (unrar x)"},
    {"07070", 5, 0, "a cpio archive, not a disk: an initrd goes after --initrd"},
    {"\x89PNG", 4, 0, "a picture, not a disk"},
    {"\xff\xd8\xff\xe0", 4, 0, "a picture, not a disk"},
    {"\xd0\xcf\x11\xe0", 4, 0, "a document, not a disk"},
    {"\x7f"
     "ELF",
     4, 0, "a program, not a disk"},
    {"%PDF", 4, 0, "a document, not a disk"},
};

const char *disk_format_name(enum disk_format format)
{
    return formats[format].name;
}

const char *disk_format_driver(enum disk_format format)
{
    return formats[format].driver;
}

bool disk_format_of_word(const char *word, enum disk_format *ret_format)
{
    for (unsigned i = 0; i < ARRAY_SIZE(formats); i++) {
        if (strcasecmp(word, formats[i].name) == 0 || strcasecmp(word, formats[i].driver) == 0) {
            *ret_format = (enum disk_format)i;
            return true;
        }
    }
    return false;
}

static bool stands_at(struct view bytes, size_t offset, const char *magic, size_t size)
{
    return size > 0 && offset + size <= bytes.size && memcmp(bytes.data + offset, magic, size) == 0;
}

bool disk_has_boot_sector(struct view head)
{
    return stands_at(head, DISK_FORMAT_SECTOR_SIZE - 2, "\x55\xaa", 2) &&
           /* A disk that only UEFI starts has a table here, and no program. */
           !view_is_zero((struct view){head.data, 440});
}

/* UEFI 2.10, chapter 5. */
bool disk_has_efi_partition(struct view head)
{
    enum { MBR_TYPES = 450, MBR_ENTRY_SIZE = 16, MBR_ENTRY_COUNT = 4, GPT_TABLE_FIELDS = 72 };
    static const char type[] = "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b";
    struct reader reader = reader_of(head);
    uint64_t sector, count, entry_size;

    if (!stands_at(head, DISK_FORMAT_SECTOR_SIZE - 2, "\x55\xaa", 2)) {
        return false;
    }
    for (size_t i = 0; i < MBR_ENTRY_COUNT; i++) {
        if (stands_at(head, MBR_TYPES + i * MBR_ENTRY_SIZE, "\xef", 1)) {
            return true;
        }
    }
    (void)reader_view(&reader, DISK_FORMAT_SECTOR_SIZE + GPT_TABLE_FIELDS);
    sector = reader_u64_le(&reader);
    count = reader_u32_le(&reader);
    entry_size = reader_u32_le(&reader);
    if (!stands_at(head, DISK_FORMAT_SECTOR_SIZE, "EFI PART", 8) || sector > head.size ||
        entry_size < sizeof type) {
        return false;
    }
    for (uint64_t i = 0, at = sector * DISK_FORMAT_SECTOR_SIZE; i < count && at < head.size;
         i++, at += entry_size) {
        if (stands_at(head, at, type, sizeof type - 1)) {
            return true;
        }
    }
    return false;
}

bool disk_is_kernel(struct view head)
{
    return stands_at(head, DISK_FORMAT_SECTOR_SIZE + 2, "HdrS", 4);
}

/* Linux's Documentation/arch/{arm64/booting,riscv/boot-image-header}.rst. */
const char *disk_foreign_kernel(struct view head)
{
    enum { MAGIC_OFFSET = 56 };

    return stands_at(head, MAGIC_OFFSET, "ARM\x64", 4)   ? "64-bit Arm"
           : stands_at(head, MAGIC_OFFSET, "RSC\x05", 4) ? "RISC-V"
                                                         : NULL;
}

/* Virtual PC, and QEMU unless it is told otherwise, round a disk to a geometry and mean that. All
 * others, Azure among them, mean the size. QEMU 7.2 knows only a few of those by name. */
bool disk_vhd_has_exact_size(struct view head, struct view tail)
{
    enum { CREATOR_OFFSET = 28 };
    const struct view footer = view_begins_with(head, formats[DISK_VHD].magic) ? head : tail;

    return !stands_at(footer, CREATOR_OFFSET, "vpc ", 4) &&
           !stands_at(footer, CREATOR_OFFSET, "qemu", 4);
}

static enum status refuse_resting(struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                  "dependent on another file: merge them first (qemu-img convert)");
}

/* QEMU's docs/interop/qcow2.txt. */
static enum status qcow2_check(struct view head, struct refusal *ret_refusal)
{
    enum { VERSION_OLD = 2, CORRUPT = 1 << 1, EXTERNAL_DATA = 1 << 2, FEATURES_OFFSET = 72 };
    struct reader reader = reader_of(head);
    uint32_t version, backing_size, crypt_method;
    uint64_t backing_offset, incompatible = 0;

    (void)reader_u32(&reader);
    version = reader_u32(&reader);
    backing_offset = reader_u64(&reader);
    backing_size = reader_u32(&reader);
    (void)reader_view(&reader, 12); /* cluster_bits, size */
    crypt_method = reader_u32(&reader);
    (void)reader_view(&reader, FEATURES_OFFSET - 36);
    if (version == QCOW2_VERSION) {
        incompatible = reader_u64(&reader);
    }
    if (reader.bad || (version != VERSION_OLD && version != QCOW2_VERSION)) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "a qcow image of version %u: convert it first (qemu-img convert)", version);
    }
    if (crypt_method != 0) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "encrypted: decrypt it first (qemu-img convert)");
    }
    if (incompatible & CORRUPT) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "marked as damaged in its header: check it first (qemu-img check)");
    }
    return backing_offset || backing_size || (incompatible & EXTERNAL_DATA)
               ? refuse_resting(ret_refusal)
               : STATUS_OK;
}

static bool has_text(struct view text, const char *wanted)
{
    size_t length = strlen(wanted);

    for (size_t i = 0; i + length <= text.size; i++) {
        if (strncasecmp((const char *)text.data + i, wanted, length) == 0) {
            return true;
        }
    }
    return false;
}

/* The header, then a text that says which files belong to it: none may but this one. */
static enum status vmdk_check(struct view head, struct refusal *ret_refusal)
{
    struct reader reader = reader_of(head);
    uint64_t capacity, offset, size;
    struct view text;

    (void)reader_view(&reader, 12); /* magic, version, flags */
    capacity = reader_u64_le(&reader);
    (void)reader_u64_le(&reader);
    offset = reader_u64_le(&reader);
    size = reader_u64_le(&reader);
    if (reader.bad || offset == 0 || size == 0 ||
        offset > DISK_HEAD_SIZE / DISK_FORMAT_SECTOR_SIZE ||
        size > DISK_HEAD_SIZE / DISK_FORMAT_SECTOR_SIZE ||
        (offset + size) * DISK_FORMAT_SECTOR_SIZE > head.size) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "a VMDK without a description: convert it first (qemu-img convert)");
    }
    text =
        (struct view){head.data + offset * DISK_FORMAT_SECTOR_SIZE, size * DISK_FORMAT_SECTOR_SIZE};
    /* QEMU looks for a parent in the second sector, wherever the header says that the text is. */
    if (capacity == 0 || has_text(head, "parentFileNameHint") ||
        !has_text(text, "parentCID=ffffffff") ||
        !(has_text(text, "createType=\"monolithicSparse\"") ||
          has_text(text, "createType=\"streamOptimized\""))) {
        return refuse_resting(ret_refusal);
    }
    return STATUS_OK;
}

/* The last sector, or its copy in the first: which kind it is. */
static bool vhd_is_differencing(struct view footer)
{
    enum { TYPE_OFFSET = 60, DIFFERENCING = 4 };
    struct reader reader = reader_from(footer, TYPE_OFFSET);

    return view_begins_with(footer, formats[DISK_VHD].magic) && reader_u32(&reader) == DIFFERENCING;
}

static enum status qed_check(struct view head, struct refusal *ret_refusal)
{
    enum { FEATURES_OFFSET = 16, BACKING_FILE = 1 };
    struct reader reader = reader_from(head, FEATURES_OFFSET);

    return reader_u64_le(&reader) & BACKING_FILE ? refuse_resting(ret_refusal) : STATUS_OK;
}

/* Lines, and nothing else, for a sector or more. */
static bool is_text(struct view head)
{
    for (size_t i = 0; i < head.size; i++) {
        uint8_t byte = head.data[i];

        if (character_is_control(byte) && byte != '\n' && byte != '\r' && byte != '\t') {
            return false;
        }
    }
    return head.size >= DISK_FORMAT_SECTOR_SIZE && memchr(head.data, '\n', head.size);
}

static enum status others_check(struct view head, struct refusal *ret_refusal)
{
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (stands_at(head, others[i].offset, others[i].magic, others[i].magic_size)) {
            return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE, "%s", others[i].what);
        }
    }
    if (disk_is_kernel(head)) {
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "a kernel, not a disk: it goes after --kernel");
    }
    return is_text(head) ? refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE, "a text, not a disk")
                         : STATUS_OK;
}

/* --- bytes against claims --- */

static const char *name_ending(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot ? dot + 1 : "";
}

/* False where nothing is claimed. ".img" says nothing: such files are raw as often as qcow2. */
static bool claim_format(const struct disk_claim *claim, enum disk_format *ret_format)
{
    *ret_format = claim->is_stated ? claim->stated : DISK_RAW;
    return claim->is_stated || claim->is_device ||
           disk_format_of_word(name_ending(claim->name), ret_format);
}

enum disk_packing disk_packing_detect(const struct disk_claim *claim, struct view head)
{
    enum disk_format claimed;
    bool may_be_packed = !claim_format(claim, &claimed) || claimed != DISK_RAW;

    for (size_t i = 0; i < ARRAY_SIZE(packed_endings); i++) {
        may_be_packed |= strcasecmp(name_ending(claim->name), packed_endings[i]) == 0;
    }
    for (unsigned i = 0; may_be_packed && i < ARRAY_SIZE(packings); i++) {
        if (stands_at(head, packings[i].offset, packings[i].magic, packings[i].magic_size)) {
            return (enum disk_packing)i;
        }
    }
    /* pzstd begins with a skippable frame (RFC 8878, section 3.1.2). */
    return may_be_packed && stands_at(head, 1, "\x2a\x4d\x18", 3) && head.data[0] >> 4 == 5
               ? DISK_ZSTD
               : DISK_UNPACKED;
}

/* RFC 8878, section 3.1.1.1. */
const char *disk_zstd_obstacle(struct view head)
{
    enum { HAS_DICTIONARY = 3, IS_SINGLE_SEGMENT = 1 << 5, WINDOW_SIZE_MAX = 128 << 20 };
    struct reader reader = reader_from(head, packings[DISK_ZSTD].magic_size);
    const uint8_t flags = reader_u8(&reader);
    uint64_t window_size = 0;

    if (!view_begins_with(head, packings[DISK_ZSTD].magic)) {
        return NULL;
    }
    if (flags & HAS_DICTIONARY) {
        return "compressed with a dictionary: unpack it first (unzstd -D)";
    }
    if (!(flags & IS_SINGLE_SEGMENT)) {
        window_size = UINT64_C(1024) << (reader_u8(&reader) >> 3);
    } else if (flags >> 6 >= 2) {
        window_size = flags >> 6 == 2 ? reader_u32_le(&reader) : reader_u64_le(&reader);
    }
    return window_size > WINDOW_SIZE_MAX
               ? "compressed with a window of more than 128 MiB: unpack it first (unzstd --long=31)"
               : NULL;
}

static enum disk_format format_of_head(struct view head)
{
    for (unsigned i = 0; i < ARRAY_SIZE(formats); i++) {
        if (stands_at(head, formats[i].offset, formats[i].magic, formats[i].magic_size)) {
            return (enum disk_format)i;
        }
    }
    return DISK_RAW;
}

/* A raw disk ends with a copy of its GPT header, which names its own sector. An image file may end
 * with the guest's copy too, but then that names a sector of the guest's disk. */
static bool ends_as_raw_disk(struct view tail, uint64_t size)
{
    enum { OWN_SECTOR_OFFSET = 24 };
    struct reader reader = reader_from(tail, OWN_SECTOR_OFFSET);

    return view_begins_with(tail, "EFI PART") &&
           reader_u64_le(&reader) + 1 == size / DISK_FORMAT_SECTOR_SIZE;
}

static enum status format_decide(const struct disk_claim *claim, struct view head, struct view tail,
                                 enum disk_format *ret_format, struct refusal *ret_refusal)
{
    const bool ends_as_vhd = view_begins_with(tail, formats[DISK_VHD].magic);
    enum disk_format seen = format_of_head(head), claimed;
    /* A VHD of fixed size is a raw disk with one more sector. */
    const bool could_be_raw = seen == DISK_RAW ? ends_as_vhd : ends_as_raw_disk(tail, claim->size);
    const bool is_claimed = claim_format(claim, &claimed);

    if (ends_as_vhd && seen == DISK_RAW) {
        seen = DISK_VHD;
    }
    *ret_format = seen;
    if (is_claimed ? claimed == seen : !could_be_raw) {
        return STATUS_OK;
    }
    if (seen == DISK_RAW) {
        TRY(others_check(head, ret_refusal));
        return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                      "not %s, as its %s says; if it is a raw disk, say --format raw",
                      formats[claimed].name, claim->is_stated ? "--format" : "name");
    }
    return refuse(ret_refusal, REFUSAL_NO_DISK_IMAGE,
                  "%s by its header, but %s by %s: say which with --format", formats[seen].name,
                  formats[claimed].name,
                  claim->is_stated   ? "--format"
                  : claim->is_device ? "being a device"
                  : is_claimed       ? "its name"
                                     : "its other bytes");
}

enum status disk_format_detect(const struct disk_claim *claim, struct view head, struct view tail,
                               enum disk_format *ret_format, struct refusal *ret_refusal)
{
    if (claim->is_stated && claim->stated == DISK_RAW) {
        *ret_format = DISK_RAW;
        return STATUS_OK;
    }
    TRY(format_decide(claim, head, tail, ret_format, ret_refusal));
    switch (*ret_format) {
    case DISK_RAW:
        return others_check(head, ret_refusal);
    case DISK_QCOW2:
        return qcow2_check(head, ret_refusal);
    case DISK_VMDK:
        return vmdk_check(head, ret_refusal);
    case DISK_VHD:
        return vhd_is_differencing(head) || vhd_is_differencing(tail) ? refuse_resting(ret_refusal)
                                                                      : STATUS_OK;
    case DISK_QED:
        return qed_check(head, ret_refusal);
    case DISK_PARALLELS:
    case DISK_VHDX: /* Of these two, QEMU refuses one that rests on another. */
    case DISK_VDI:
        break;
    }
    return STATUS_OK;
}
