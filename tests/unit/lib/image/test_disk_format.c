/* What a file is that somebody brings as a disk. */
#include "tests/support/test.h"

#include "lib/image/disk_format.h"

#include <stdlib.h>
#include <string.h>

struct file {
    uint8_t head[DISK_HEAD_SIZE], tail[DISK_TAIL_SIZE];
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
    return disk_format_detect(VIEW_OF_ARRAY(file->head), VIEW_OF_ARRAY(file->tail), ret_format,
                              ret_refusal);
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
    assert_format(file, DISK_VHD);
}

TEST(an_image_that_rests_on_another_file_is_refused)
{
    struct file *file = *state;

    qcow2_make(file);
    file->head[15] = 200; /* a name of 5 characters there */
    file->head[19] = 5;
    assert_no_disk(file, "rests on another file");
    file->head[15] = file->head[19] = 0;
    file->head[79] = 1 << 2; /* data in a file of its own */
    assert_no_disk(file, "rests on another file");
    vmdk_make(file, "parentCID=12345678\ncreateType=\"monolithicSparse\"\n");
    assert_no_disk(file, "rests on another file");
    vmdk_make(file,
              "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\nparentFileNameHint=\"x\"\n");
    assert_no_disk(file, "rests on another file");
    vmdk_make(file, "parentCID=ffffffff\ncreateType=\"twoGbMaxExtentSparse\"\n");
    assert_no_disk(file, "rests on another file");
    vmdk_make(file, "parentCID=ffffffff\ncreateType=\"monolithicSparse\"\n");
    file->head[13] = 0; /* no sectors of its own: QEMU would follow the description */
    assert_no_disk(file, "rests on another file");
    memset(file, 0, sizeof *file);
    put(file->tail, "conectix", 8);
    file->tail[63] = 4;
    assert_no_disk(file, "rests on another file");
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
