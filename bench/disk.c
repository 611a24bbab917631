/*
 * What a disk that lasts costs: a qcow2 in tccp-disk, a plain one, and one with LUKS inside, in
 * turns, all three with O_DIRECT. Each is served by QEMU's storage daemon, which has QEMU's block
 * layer, and this program is the guest's driver of virtio-blk. In the build folder:
 *
 *     TOP_BUILDDIR=. [TMPDIR=FOLDER] [BENCH_MIB=128] [BENCH_ROUNDS=3] [BENCH_ROWS=PATTERN]
 * bench/disk
 *
 * Each round begins with empty disks and goes through the rows; one that writes ends with a flush.
 * A shell pattern selects among the rows after the first. It prints the medians of the rounds, and
 * the store's figure as a multiple of LUKS's. "null" is an NBD server that does nothing, without a
 * qcow2. The last columns are microseconds of CPU time for each request or transaction: of QEMU
 * with LUKS, and of the two programs that serve the store.
 *
 * bench/ceph runs this with BENCH_CEPH set. The first two disks are then raw RBD images in QEMU's
 * own driver, one of them with LUKS, and the store lies in the same pool.
 *
 * The store applies its log later, so up to 32 MiB of a row's writes are paid for by the next row
 * that writes, and below 256 MiB its log still grows: take at least BENCH_MIB=512 for figures to
 * publish. No image lies below the disks.
 */
#include "bench/null_nbd.h"
#include "bench/virtio_disk.h"
#include "tests/support/disk/disk_world.h"

#include "bench/ceph_disks.h"
#include "lib/crypto/entropy.h"
#include "lib/image/qcow2.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <linux/virtio_blk.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { KIB = 1024, MIB = 1024 * KIB, ROUND_COUNT_MAX = 99, SMALL_COUNT_PER_MIB = 4 };
enum { KIND_PLAIN, KIND_LUKS, KIND_NULL, KIND_STORE, KIND_COUNT };
enum { FIGURE_RESULT, FIGURE_QEMU_CPU, FIGURE_STORE_CPU, FIGURE_COUNT };

/* A database's transaction. Its write-ahead log is the first sixteenth of the disk. */
enum { READ_INDEX, READ_PAGE, APPEND_TO_LOG, COMMIT, WRITE_PAGE, TRANSACTION_STEPS };
enum { LOG_PART = 16 };

#define PASSPHRASE "bench"

/* Large requests cover the disk, and are counted in MiB/s. Small ones are counted in microseconds
 * a request. */
static const struct row {
    const char *name;
    uint32_t type, size;
    unsigned depth;
    enum { IN_ORDER, ANYWHERE, TRANSACTIONS } way;
    enum { FLUSH_LAST, FLUSH_EACH, FLUSH_EACH_MEDIAN } flushes;
} rows[] = {
    {"first write, 1 MiB", VIRTIO_BLK_T_OUT, MIB, 8, IN_ORDER, FLUSH_LAST},
    {"overwrite, 1 MiB", VIRTIO_BLK_T_OUT, MIB, 8, IN_ORDER, FLUSH_LAST},
    {"overwrite, 64 KiB", VIRTIO_BLK_T_OUT, 64 * KIB, 8, IN_ORDER, FLUSH_LAST},
    {"read, 1 MiB", VIRTIO_BLK_T_IN, MIB, 8, IN_ORDER, FLUSH_LAST},
    {"read, 64 KiB", VIRTIO_BLK_T_IN, 64 * KIB, 8, IN_ORDER, FLUSH_LAST},
    {"read, 4 KiB", VIRTIO_BLK_T_IN, 4 * KIB, 1, ANYWHERE, FLUSH_LAST},
    {"read, 4 KiB, 16 at once", VIRTIO_BLK_T_IN, 4 * KIB, 16, ANYWHERE, FLUSH_LAST},
    {"write, 4 KiB, 16 at once", VIRTIO_BLK_T_OUT, 4 * KIB, 16, ANYWHERE, FLUSH_LAST},
    {"write and flush, 4 KiB", VIRTIO_BLK_T_OUT, 4 * KIB, 1, ANYWHERE, FLUSH_EACH},
    {"the same, its median", VIRTIO_BLK_T_OUT, 4 * KIB, 1, ANYWHERE, FLUSH_EACH_MEDIAN},
    {"overwrite, 64 KiB, random", VIRTIO_BLK_T_OUT, 64 * KIB, 8, ANYWHERE, FLUSH_LAST},
    {"read, 1 MiB, after that", VIRTIO_BLK_T_IN, MIB, 8, IN_ORDER, FLUSH_LAST},
    {"read, 64 KiB, random", VIRTIO_BLK_T_IN, 64 * KIB, 8, ANYWHERE, FLUSH_LAST},
    {"database, 8 clients", 0, 8 * KIB, 8, TRANSACTIONS, FLUSH_LAST},
};

struct bench {
    uv_loop_t loop;
    char folder[DISK_FOLDER_SIZE];
    unsigned mib;
    struct test_store store;
    pid_t daemons[KIND_COUNT], null_server;
    struct virtio_disk *disks[KIND_COUNT];
};

static unsigned setting(const char *name, unsigned usual, unsigned most)
{
    const char *text = getenv(name);
    const unsigned long number = text ? strtoul(text, NULL, 10) : usual;

    assert_in_range(number, 1, most);
    return (unsigned)number;
}

static bool is_large(const struct row *row)
{
    return row->size >= 64 * KIB;
}

static bool is_selected(const struct row *row)
{
    const char *pattern = getenv("BENCH_ROWS");

    return row == rows || !pattern || fnmatch(pattern, row->name, FNM_EXTMATCH) == 0;
}

/* Small requests at once are many, so that the store has to apply its log several times. */
static unsigned count_of(const struct bench *bench, const struct row *row)
{
    if (is_large(row)) {
        return bench->mib * (MIB / row->size);
    }
    return bench->mib * (row->way == ANYWHERE && row->depth > 1 ? row->depth : SMALL_COUNT_PER_MIB);
}

static void flush(struct virtio_disk *disk)
{
    virtio_disk_submit(disk, 0, VIRTIO_BLK_T_FLUSH, 0, 0);
    (void)virtio_disk_wait(disk);
}

/* image: the options of its block device, which may name the descriptor `kept_fd`. */
static void daemon_start(struct bench *bench, unsigned kind, const char *image, int kept_fd)
{
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char line[PATH_MAX];

    assert_true((size_t)snprintf(address.sun_path, sizeof address.sun_path, "%s/socket-%u",
                                 bench->folder, kind) < sizeof address.sun_path);
    assert_int_equal(bind(listener, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof address), 0);
    (void)snprintf(line, sizeof line,
                   "cd '%s' && exec qemu-storage-daemon --object secret,id=key,data=" PASSPHRASE
                   " --blockdev node-name=disk,%s --export type=vhost-user-blk,id=disk,"
                   "node-name=disk,writable=on,addr.type=fd,addr.str=%d",
                   bench->folder, image, listener);
    bench->daemons[kind] = fork();
    assert_true(bench->daemons[kind] >= 0);
    if (bench->daemons[kind] == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)fcntl(kept_fd, F_SETFD, 0);
        (void)execl("/bin/sh", "sh", "-c", line, NULL);
        _exit(127);
    }
    (void)close(listener);
    bench->disks[kind] = virtio_disk_open(fd);
    /* It is answered when the daemon is up. */
    flush(bench->disks[kind]);
}

static void image_make(const struct bench *bench, const char *name, bool has_luks)
{
    const uint64_t disk_size = (uint64_t)bench->mib * MIB;
    OWN(bytes) struct bytes head = {0};
    struct luks1_entropy entropy;
    char path[PATH_MAX];
    uint64_t size;
    int fd;

    entropy_fill(&entropy, sizeof entropy);
    assert_ok(has_luks ? qcow2_format(disk_size, view_string(PASSPHRASE), &entropy, &head, &size)
                       : qcow2_lay_out(disk_size, (struct view){0}, &head, &size));
    (void)snprintf(path, sizeof path, "%s/%s", bench->folder, name);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, head.data, head.size), head.size);
    assert_true(ftruncate(fd, (off_t)size) == 0 && fsync(fd) == 0 && close(fd) == 0);
}

static void local_disks_make(struct bench *bench, uint64_t size)
{
    image_make(bench, "plain", false);
    image_make(bench, "luks", true);
    assert_ok(test_store_setup(&bench->store, bench->folder, size, &(struct disk_state){0}));
    daemon_start(bench, KIND_PLAIN,
                 "driver=qcow2,cache.direct=on,file.driver=file,file.filename=plain", -1);
    daemon_start(
        bench, KIND_LUKS,
        "driver=qcow2,cache.direct=on,file.driver=file,file.filename=luks,encrypt.format=luks,"
        "encrypt.key-secret=key",
        -1);
}

static void pool_disks_make(struct bench *bench, uint64_t size)
{
    int files[STORE_FILE_COUNT];

    ceph_disk_link(files);
    assert_ok(test_store_setup_with(&bench->store, files, size, &(struct disk_state){0}));
    daemon_start(bench, KIND_PLAIN, ceph_disk_for_qemu(size, NULL).text, -1);
    daemon_start(bench, KIND_LUKS, ceph_disk_for_qemu(size, PASSPHRASE).text, -1);
}

static void disks_open(struct bench *bench)
{
    const uint64_t size = (uint64_t)bench->mib * MIB;
    struct test_store *store = &bench->store;
    char text[PATH_MAX];
    int null_fd;

    disk_folder_make(bench->folder);
    bench->null_server = null_nbd_start(size, &null_fd);
    (void)snprintf(text, sizeof text, "driver=nbd,server.type=fd,server.str=%d", null_fd);
    daemon_start(bench, KIND_NULL, text, null_fd);
    (void)close(null_fd);
    test_store_start(store, &bench->loop);
    (getenv("BENCH_CEPH") ? pool_disks_make : local_disks_make)(bench, size);
    assert_ok(test_store_run(store, store->state, 1, size));
    (void)snprintf(text, sizeof text,
                   "driver=qcow2,file.driver=nbd,file.server.type=fd,file.server.str=%d",
                   store->nbd_fd);
    daemon_start(bench, KIND_STORE, text, store->nbd_fd);
}

static void disks_close(struct bench *bench)
{
    for (unsigned kind = 0; kind < KIND_COUNT; kind++) {
        assert_int_equal(kill(bench->daemons[kind], SIGKILL), 0);
        assert_int_equal(waitpid(bench->daemons[kind], NULL, 0), bench->daemons[kind]);
        virtio_disk_close(bench->disks[kind]);
    }
    assert_int_equal(waitpid(bench->null_server, NULL, 0), bench->null_server);
    assert_int_equal(test_store_end(&bench->store), 0);
    disk_folder_remove(bench->folder);
}

static int figure_compare(const void *left, const void *right)
{
    const double one = *(const double *)left, other = *(const double *)right;

    return (one > other) - (one < other);
}

static double median_of(double *figures, unsigned count)
{
    qsort(figures, count, sizeof *figures, figure_compare);
    return figures[count / 2];
}

static double row_run(const struct bench *bench, const struct row *row, struct virtio_disk *disk)
{
    const unsigned place_count = bench->mib * (MIB / row->size);
    const unsigned count = count_of(bench, row);
    double *each_us = calloc(count + 1, sizeof *each_us), median_us, seconds;
    const uint64_t start_ns = uv_hrtime();
    uint64_t last_ns = start_ns;
    unsigned seed = (unsigned)(row - rows);

    assert_non_null(each_us);
    for (unsigned i = 0; i < count + row->depth; i++) {
        const unsigned slot = i < row->depth ? i : virtio_disk_wait(disk);
        const uint64_t place = row->way == IN_ORDER ? i : (unsigned)rand_r(&seed) % place_count;

        if (row->flushes != FLUSH_LAST) {
            const uint64_t before_ns = last_ns;

            flush(disk);
            last_ns = uv_hrtime();
            each_us[i] = (double)(last_ns - before_ns) / 1e3;
        }
        if (i < count) {
            virtio_disk_submit(disk, slot, row->type, place * row->size, row->size);
        }
    }
    flush(disk);
    seconds = (double)(uv_hrtime() - start_ns) / 1e9;
    median_us = median_of(each_us + 1, count);
    free(each_us);
    if (row->flushes == FLUSH_EACH_MEDIAN) {
        return median_us;
    }
    return is_large(row) ? bench->mib / seconds : seconds * 1e6 / count;
}

/* Each client runs one transaction after the other. Returns microseconds for each. */
static double transactions_run(const struct bench *bench, const struct row *row,
                               struct virtio_disk *disk)
{
    const unsigned page_count = bench->mib * (MIB / row->size), log_count = page_count / LOG_PART;
    const unsigned count = count_of(bench, row) * TRANSACTION_STEPS;
    const uint64_t start_ns = uv_hrtime();
    unsigned steps[VIRTIO_DISK_DEPTH_MAX] = {0}, seed = (unsigned)(row - rows), logged = 0;

    for (unsigned i = 0; i < count + row->depth; i++) {
        const unsigned slot = i < row->depth ? i : virtio_disk_wait(disk);
        const unsigned step = steps[slot]++ % TRANSACTION_STEPS;
        const uint64_t page = step == APPEND_TO_LOG
                                  ? logged++ % log_count
                                  : log_count + (unsigned)rand_r(&seed) % (page_count - log_count);

        if (i < count && step == COMMIT) {
            virtio_disk_submit(disk, slot, VIRTIO_BLK_T_FLUSH, 0, 0);
        } else if (i < count) {
            virtio_disk_submit(disk, slot, step <= READ_PAGE ? VIRTIO_BLK_T_IN : VIRTIO_BLK_T_OUT,
                               page * row->size, row->size);
        }
    }
    flush(disk);
    return (double)(uv_hrtime() - start_ns) / 1e3 / count_of(bench, row);
}

static double cpu_us_of(pid_t pid)
{
    struct timespec used;
    clockid_t clock;

    assert_int_equal(clock_getcpuclockid(pid, &clock), 0);
    assert_int_equal(clock_gettime(clock, &used), 0);
    return (double)used.tv_sec * 1e6 + (double)used.tv_nsec / 1e3;
}

static void row_measure(const struct bench *bench, const struct row *row, unsigned kind,
                        unsigned round, double figures[FIGURE_COUNT][ROUND_COUNT_MAX])
{
    const double qemu_us = cpu_us_of(bench->daemons[kind]), store_us = cpu_us_of(bench->store.pid);
    const unsigned count = count_of(bench, row);

    figures[FIGURE_RESULT][round] =
        (row->way == TRANSACTIONS ? transactions_run : row_run)(bench, row, bench->disks[kind]);
    figures[FIGURE_QEMU_CPU][round] = (cpu_us_of(bench->daemons[kind]) - qemu_us) / count;
    figures[FIGURE_STORE_CPU][round] = (cpu_us_of(bench->store.pid) - store_us) / count;
}

static void row_print(const struct row *row, unsigned round_count,
                      double figures[KIND_COUNT][FIGURE_COUNT][ROUND_COUNT_MAX])
{
    double medians[KIND_COUNT];

    (void)printf("%-26s %5s", row->name, is_large(row) ? "MiB/s" : "us");
    for (unsigned kind = 0; kind < KIND_COUNT; kind++) {
        medians[kind] = median_of(figures[kind][FIGURE_RESULT], round_count);
        (void)printf(" %7.1f", medians[kind]);
    }
    (void)printf(" %6.2f %10.0f %5.0f %9.0f\n", medians[KIND_STORE] / medians[KIND_LUKS],
                 median_of(figures[KIND_LUKS][FIGURE_QEMU_CPU], round_count),
                 median_of(figures[KIND_STORE][FIGURE_QEMU_CPU], round_count),
                 median_of(figures[KIND_STORE][FIGURE_STORE_CPU], round_count));
}

TEST(a_disk_that_lasts_beside_plain_qcow2_and_luks)
{
    static double figures[ARRAY_SIZE(rows)][KIND_COUNT][FIGURE_COUNT][ROUND_COUNT_MAX];
    const unsigned round_count = setting("BENCH_ROUNDS", 3, ROUND_COUNT_MAX);
    struct bench bench = {.mib = setting("BENCH_MIB", 128, 1 << 20)};

    assert_true(bench.mib >= VIRTIO_DISK_DEPTH_MAX);
    assert_int_equal(uv_loop_init(&bench.loop), 0);
    for (unsigned round = 0; round < round_count; round++) {
        disks_open(&bench);
        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
            for (unsigned turn = 0; turn < KIND_COUNT && is_selected(&rows[i]); turn++) {
                const unsigned kind = (round + turn) % KIND_COUNT;

                row_measure(&bench, &rows[i], kind, round, figures[i][kind]);
            }
        }
        disks_close(&bench);
    }
    (void)printf("%-32s %7s %7s %7s %7s %6s %10s %5s %9s\n", "", "plain", "LUKS", "null", "store",
                 "/LUKS", "CPU: LUKS", "QEMU", "tccp-disk");
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if (is_selected(&rows[i])) {
            row_print(&rows[i], round_count, figures[i]);
        }
    }
    assert_int_equal(uv_loop_close(&bench.loop), 0);
}
