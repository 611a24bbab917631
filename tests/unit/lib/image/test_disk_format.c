/* What a file is that somebody brings as a disk. */
#include "tests/support/base/test.h"

#include "lib/image/disk_format.h"

#include <stdlib.h>
#include <string.h>

struct file {
    uint8_t head[DISK_HEAD_SIZE], tail[DISK_TAIL_SIZE];
    struct disk_claim claim; /* without a name: one that says nothing */
};

static int file_open(void **state)
{
    *state = calloc(1, sizeof(struct file));
    assert_non_null(*state);
    return 0;
}

static int file_close(void **state)
{
    free(*state);
    return 0;
}

TESTS_HAVE(.before_each = file_open, .after_each = file_close);

static void put(uint8_t *at, const char *bytes, size_t size)
{
    memcpy(at, bytes, size);
}

static enum status detect(const struct file *file, enum disk_format *ret_format,
                          struct refusal *ret_refusal)
{
    struct disk_claim claim = file->claim;

    claim.name = claim.name ?: "disk.img";
    return disk_format_detect(&claim, VIEW_OF_ARRAY(file->head), VIEW_OF_ARRAY(file->tail),
                              ret_format, ret_refusal);
}

static void assert_format(const struct file *file, enum disk_format expected)
{
    enum disk_format format = DISK_RAW;
    struct refusal refusal = {0};

    assert_ok(detect(file, &format, &refusal));
    assert_int_equal(format, expected);
}

static void assert_no_disk(const struct file *file, const char *words)
{
    enum disk_format format;
    struct refusal refusal = {0};

    assert_refused(detect(file, &format, &refusal), refusal, REFUSAL_NO_DISK_IMAGE);
    assert_non_null(strstr(refusal.detail, words));
}

/* A header of qcow2, version 3, of a disk of 1 MiB that rests on nothing. */
static void qcow2_make(struct file *file)
{
    put(file->head, "QFI\xfb\0\0\0\3", 8);
    put(file->head + 20, "\0\0\0\x10\0\0\0\0\0\x10\0\0", 12);
}

static void vmdk_make(struct file *file, const char *description)
{
    memset(file->head, 0, sizeof file->head);
    put(file->head, "KDMV\1\0\0\0\3\0\0\0\0\x10", 14);
    put(file->head + 28, "\1\0\0\0\0\0\0\0\x14", 9);
    put(file->head + 512, description, strlen(description));
}

TEST(each_format_is_known_by_its_bytes)
{
    struct file *file = *state;

    assert_format(file, DISK_RAW);
    qcow2_make(file);
    assert_format(file, DISK_QCOW2);
    file->head[7] = 2; /* the version before has no features */
    file->head[79] = 0xff;
    assert_format(file, DISK_QCOW2);
    vmdk_make(file, "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\n");
    assert_format(file, DISK_VMDK);
    vmdk_make(file, "parentCID=FFFFFFFF\r\ncreateType=\"streamOptimized\"\r\n");
    assert_format(file, DISK_VMDK);
    memset(file, 0, sizeof *file);
    put(file->head, "vhdxfile", 8);
    assert_format(file, DISK_VHDX);
    memset(file, 0, sizeof *file);
    put(file->head + 64, "\x7f\x10\xda\xbe", 4);
    assert_format(file, DISK_VDI);
    memset(file, 0, sizeof *file);
    put(file->tail, "conectix", 8);
    file->tail[63] = 2;
    put(file->head, "conectix", 8);
    assert_format(file, DISK_VHD);
}

TEST(an_image_that_rests_on_another_file_is_refused)
{
    struct file *file = *state;

    qcow2_make(file);
    file->head[15] = 200; /* a name of 5 characters there */
    file->head[19] = 5;
    assert_no_disk(file, "dependent on another file");
    file->head[15] = file->head[19] = 0;
    file->head[79] = 1 << 2; /* data in a file of its own */
    assert_no_disk(file, "dependent on another file");
    vmdk_make(file, "parentCID=12345678\ncreateType=\"monolithicSparse\"\n");
    assert_no_disk(file, "dependent on another file");
    vmdk_make(file,
              "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\nparentFileNameHint=\"x\"\n");
    assert_no_disk(file, "dependent on another file");
    vmdk_make(file, "parentCID=ffffffff\ncreateType=\"twoGbMaxExtentSparse\"\n");
    assert_no_disk(file, "dependent on another file");
    vmdk_make(file, "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\n");
    file->head[13] = 0; /* no sectors of its own: QEMU would follow the description */
    assert_no_disk(file, "dependent on another file");
    memset(file, 0, sizeof *file);
    put(file->tail, "conectix", 8);
    file->tail[63] = 4;
    file->claim.name = "disk.vhd";
    assert_no_disk(file, "dependent on another file");
    memcpy(file->head, file->tail, sizeof file->tail);
    file->tail[63] = 3; /* QEMU reads the copy in front */
    assert_no_disk(file, "dependent on another file");
}

TEST(a_parent_is_found_where_qemu_looks_for_it_and_not_only_where_the_header_points)
{
    static const char harmless[] = "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\n";
    struct file *file = *state;

    vmdk_make(file, "parentFileNameHint=\"x\"\n");
    file->head[28] = 40;
    put(&file->head[(size_t)40 * DISK_FORMAT_SECTOR_SIZE], harmless, sizeof harmless);
    assert_no_disk(file, "dependent on another file");
}

TEST(bytes_that_something_speaks_against_decide_nothing)
{
    struct file *file = *state;

    file->claim.name = "disk.qcow2";
    assert_no_disk(file, "not qcow2, as its name says");
    qcow2_make(file);
    file->claim.name = "disk.RAW";
    assert_no_disk(file, "qcow2 by its header, but raw by its name");
    file->claim = (struct disk_claim){.is_device = true};
    assert_no_disk(file, "raw by being a device");
    file->claim = (struct disk_claim){.is_stated = true, .stated = DISK_VMDK};
    assert_no_disk(file, "VMDK by --format");
    file->claim.is_stated = false;
    put(file->tail, "EFI PART", 8);
    file->tail[24] = 199;
    file->claim.size = (uint64_t)200 * DISK_FORMAT_SECTOR_SIZE;
    assert_no_disk(file, "raw by its other bytes");
    file->claim.size *= 2; /* The header is then part of the guest's disk, inside the image. */
    assert_format(file, DISK_QCOW2);
    memset(file, 0, sizeof *file);
    put(file->tail, "conectix", 8);
    assert_no_disk(file, "VHD by its header, but raw");
}

TEST(what_is_stated_settles_it)
{
    struct file *file = *state;

    qcow2_make(file);
    file->claim = (struct disk_claim){"disk.raw", true, true, DISK_QCOW2, 0};
    assert_format(file, DISK_QCOW2);
    file->head[15] = 200;
    assert_no_disk(file, "dependent on another file");
    file->claim = (struct disk_claim){"disk.qcow2", false, true, DISK_RAW, 0};
    assert_format(file, DISK_RAW);
}

TEST(a_raw_disk_is_not_unpacked_for_how_it_begins)
{
    const struct view gzip = view_string("\x1f\x8b\x08");

    assert_int_equal(disk_packing_detect(&(struct disk_claim){.name = "a.raw"}, gzip),
                     DISK_UNPACKED);
    assert_int_equal(
        disk_packing_detect(&(struct disk_claim){.name = "a", .is_device = true}, gzip),
        DISK_UNPACKED);
    assert_int_equal(
        disk_packing_detect(&(struct disk_claim){.name = "a", .is_stated = true}, gzip),
        DISK_UNPACKED);
    assert_int_equal(
        disk_packing_detect(&(struct disk_claim){.name = "a.gz", .is_stated = true}, gzip),
        DISK_GZIP);
    assert_int_equal(disk_packing_detect(&(struct disk_claim){.name = "a"}, gzip), DISK_GZIP);
}

TEST(an_encrypted_or_damaged_image_is_refused)
{
    struct file *file = *state;

    qcow2_make(file);
    file->head[35] = 2;
    assert_no_disk(file, "encrypted");
    file->head[35] = 0;
    file->head[79] = 1 << 1;
    assert_no_disk(file, "damaged");
    file->head[79] = 0;
    file->head[7] = 1;
    assert_no_disk(file, "version 1");
}

TEST(what_is_no_disk_is_named)
{
    static const struct {
        const char *magic;
        size_t size, offset;
        const char *words;
    } files[] = {
        {"\x1f\x8b\x08", 3, 0, "gunzip"},
        {"\xfd\x37zXZ", 5, 0, "unxz"},
        {"\x28\xb5\x2f\xfd", 4, 0, "unzstd"},
        {"ustar", 5, 257, "tar"},
        {"PK\3\4", 4, 0, "unzip"},
        {"# Disk DescriptorFile", 21, 0, "description"},
    };
    struct file *file = *state;

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        memset(file, 0, sizeof *file);
        put(file->head + files[i].offset, files[i].magic, files[i].size);
        assert_no_disk(file, files[i].words);
    }
}

TEST(a_bios_starts_what_has_a_program_and_its_mark)
{
    struct file *file = *state;

    put(file->head + 510, "\x55\xaa", 2);
    assert_false(disk_has_boot_sector(VIEW_OF_ARRAY(file->head))); /* only a table: UEFI */
    file->head[0] = 0xeb;
    assert_true(disk_has_boot_sector(VIEW_OF_ARRAY(file->head)));
    file->head[511] = 0;
    assert_false(disk_has_boot_sector(VIEW_OF_ARRAY(file->head)));
    assert_false(disk_has_boot_sector((struct view){file->head, 100}));
}
