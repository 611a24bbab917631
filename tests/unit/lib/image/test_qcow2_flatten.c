/* Reading images that QEMU has written, or anybody, and whether QEMU reads what is made of them. */
#include "tests/support/base/test.h"

#include "lib/image/luks_image.h"
#include "lib/image/qcow2_flatten.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BASE_KEY "0123456789abcdef0123456789abcdef"
#define FLAT_KEY "fedcba9876543210fedcba9876543210"
#define FLAT                                                                                       \
    "--object secret,id=k,data=" FLAT_KEY " --image-opts "                                         \
    "driver=qcow2,encrypt.key-secret=k,file.filename=flat"

/* Neither is a whole number of clusters, and the second has several spans. */
enum { BASE_SIZE = (1 << 20) + 512, TOP_SIZE = (1536 << 20) + 1024 };

struct fixture {
    char folder[32];
    int top_fd, base_fd, flat_fd;
    struct qcow2_reader *top, *base;
    struct refusal refusal;
};

static bool holds(const struct fixture *fixture, const char *command)
{
    char line[1024];

    (void)snprintf(line, sizeof line, "cd %s && { %s; } >&2", fixture->folder, command);
    return system(line) == 0;
}

static int file_open(const struct fixture *fixture, const char *name)
{
    char path[64];
    int fd;

    (void)snprintf(path, sizeof path, "%s/%s", fixture->folder, name);
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    return fd;
}

static enum status file_read(void *argument, uint64_t offset, uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    memset(ret_data, 0, QCOW2_CLUSTER_SIZE);
    return pread(*(int *)argument, ret_data, QCOW2_CLUSTER_SIZE, (off_t)offset) >= 0 ? STATUS_OK
                                                                                     : STATUS_IO;
}

static enum status file_write(void *argument, uint64_t offset, struct view data)
{
    return pwrite(*(int *)argument, data.data, data.size, (off_t)offset) == (ssize_t)data.size
               ? STATUS_OK
               : STATUS_IO;
}

static enum status reader_open(struct fixture *fixture, int *fd, const char *passphrase,
                               struct qcow2_reader **reader)
{
    const struct qcow2_source source = {file_read, fd, (uint64_t)lseek(*fd, 0, SEEK_END)};

    qcow2_reader_free(TAKE(*reader));
    return qcow2_reader_open(&source, view_string(passphrase), reader, &fixture->refusal);
}

static enum status flatten(struct fixture *fixture, uint64_t disk_size)
{
    static const struct luks1_entropy entropy = {.volume_key = {1, 2, 3}};

    TRY(reader_open(fixture, &fixture->top_fd, "", &fixture->top));
    TRY(reader_open(fixture, &fixture->base_fd, BASE_KEY, &fixture->base));
    return qcow2_flatten(&(struct qcow2_flattening){FLAT_SEALED, fixture->top, fixture->base,
                                                    disk_size, view_string(FLAT_KEY), &entropy,
                                                    file_write, &fixture->flat_fd, NULL},
                         &fixture->refusal);
}

/* `top` was written over `raw`, of which `base` is sealed, and names it no more; `shown` still
 * does. */
static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    char raw[64], base[64], command[512];

    assert_non_null(fixture);
    strcpy(fixture->folder, "/tmp/tccp-flatten-XXXXXX");
    assert_non_null(mkdtemp(fixture->folder));
    (void)snprintf(command, sizeof command,
                   "yes in the clear | head -c %d >raw && "
                   "qemu-img create -q -f qcow2 -b raw -F raw shown %d && "
                   "qemu-io -t unsafe -c 'write -q -P 1 70k 3k' -c 'write -q -z 256k 128k' "
                   "-c 'write -q -P 0 512k 64k' -c 'write -q -P 2 1536M 1k' shown && "
                   "cp shown top && qemu-img rebase -u -b '' top",
                   BASE_SIZE, TOP_SIZE);
    assert_true(holds(fixture, command));
    (void)snprintf(raw, sizeof raw, "%s/raw", fixture->folder);
    (void)snprintf(base, sizeof base, "%s/base", fixture->folder);
    assert_ok(luks_image_seal(raw, base, view_string(BASE_KEY), NULL, &fixture->refusal));
    fixture->top_fd = file_open(fixture, "top");
    fixture->base_fd = file_open(fixture, "base");
    fixture->flat_fd = file_open(fixture, "flat");
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;

    qcow2_reader_free(fixture->top);
    qcow2_reader_free(fixture->base);
    (void)close(fixture->top_fd);
    (void)close(fixture->base_fd);
    (void)close(fixture->flat_fd);
    assert_true(holds(fixture, "rm -r \"$PWD\""));
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

/* Of eight bytes of `top`; returns what they were. */
static uint64_t number_swap(const struct fixture *fixture, uint64_t offset, uint64_t number)
{
    uint64_t was;

    number = htobe64(number);
    assert_int_equal(pread(fixture->top_fd, &was, sizeof was, (off_t)offset), sizeof was);
    assert_int_equal(pwrite(fixture->top_fd, &number, sizeof was, (off_t)offset), sizeof was);
    return be64toh(was);
}

static uint64_t offset_at(const struct fixture *fixture, uint64_t offset)
{
    const uint64_t entry = number_swap(fixture, offset, 0);

    (void)number_swap(fixture, offset, entry);
    return entry & ~QCOW2_ENTRY_COPIED;
}

TEST(an_image_that_names_another_file_or_points_outside_its_own_is_refused)
{
    struct fixture *fixture = *state;
    const uint64_t l1 = offset_at(fixture, 40), l2 = offset_at(fixture, l1);
    const struct {
        uint64_t offset, number;
        const char *words;
    } changes[] = {
        {8, 512, "dependent on another file"},
        {72, 4, "external data file"},
        {16, 21, "not of 64 KiB"},
        {24, UINT64_C(1) << 60, "too large"},
        {32, 1, "too large for its tables"},
        {32, UINT64_C(2) << 32 | 4, "encryption"},
        {40, UINT64_C(1) << 40, "no cluster at"},
        {l1, l2 + 512, "no cluster at"},
        {l2, UINT64_C(1) << 40, "no cluster at"},
        {l2, UINT64_C(1) << 62 | l2, "compressed"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
        const uint64_t was = number_swap(fixture, changes[i].offset, changes[i].number);

        assert_refused(flatten(fixture, TOP_SIZE), fixture->refusal, REFUSAL_MALFORMED);
        assert_non_null(strstr(fixture->refusal.detail, changes[i].words));
        (void)number_swap(fixture, changes[i].offset, was);
    }
    assert_refused(reader_open(fixture, &fixture->base_fd, FLAT_KEY, &fixture->base),
                   fixture->refusal, REFUSAL_MALFORMED);
    assert_non_null(strstr(fixture->refusal.detail, "another key"));
}

TEST(qemu_finds_the_flat_image_sound_and_the_same_as_the_one_over_the_other)
{
    struct fixture *fixture = *state;

    assert_ok(flatten(fixture, UINT64_C(2) << 30));
    assert_true(holds(fixture, "qemu-img check -q " FLAT));
    assert_true(holds(fixture, "qemu-img compare -q " FLAT " driver=qcow2,file.filename=shown"));
    assert_true(holds(fixture, "! grep -q 'in the clear' flat"));
    /* 36 clusters of an empty image, 17 less 3 of zeroes and 1 of data, 2 tables. */
    assert_int_equal(lseek(fixture->flat_fd, 0, SEEK_END), (36 + 15 + 2) * QCOW2_CLUSTER_SIZE);
}

/* The first cluster of counts reaches 2 GiB. */
LONG_TEST(a_large_image_has_all_its_clusters_counted)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "qemu-img resize -q top 3G && qemu-io -t unsafe "
                               "-c 'write -q -P 3 0 1G' -c 'write -q -P 4 1G 1100M' top"));
    assert_ok(flatten(fixture, UINT64_C(3) << 30));
    assert_true(holds(fixture, "qemu-img check -q " FLAT));
    assert_true(holds(fixture, "qemu-img compare -q " FLAT " driver=qcow2,file.filename=top"));
}
