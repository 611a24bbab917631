/*
 * How long tccp-disk takes for a copy of its files, beside cp and sync: to files, and over TCP on
 * the loopback device to another tccp-disk. In the build folder:
 *
 *     TOP_BUILDDIR=. [TMPDIR=FOLDER] [BENCH_MIB=1024] bench/disk_copy
 *
 * Each is done beside a guest that rests, and one that writes 1 MiB after the other as fast as it
 * can. "end" is the cut or the release, for which a guest waits.
 */
#include "tests/support/disk/disk_world.h"

#include <arpa/inet.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { MIB = 1 << 20, WRITES_IN_STEP = 200, REST_US = 2000 };

struct bench {
    uv_loop_t loop;
    char own[DISK_FOLDER_SIZE], copy[DISK_FOLDER_SIZE];
    unsigned mib, seed;
    uint64_t size;
    struct test_store source, destination;
};

static double now_ms(void)
{
    return (double)uv_hrtime() / 1e6;
}

/* Past the first MiB, where the empty qcow2 lies. */
static void guest_write(struct bench *bench, unsigned mib)
{
    static uint8_t data[MIB];

    assert_int_equal(
        test_store_ask(&bench->source, NBD_WRITE, (uint64_t)(1 + mib) * MIB, data, MIB), 0);
}

static void guest_live(struct bench *bench, bool writes)
{
    if (writes) {
        guest_write(bench, (unsigned)rand_r(&bench->seed) % bench->mib);
    } else {
        (void)usleep(REST_US);
    }
}

static void plain_copy(struct bench *bench)
{
    const double begin_ms = now_ms();
    char line[PATH_MAX];

    disk_folder_make(bench->copy);
    (void)snprintf(line, sizeof line, "cp --reflink=never '%s'/* '%s' && sync '%s'/*", bench->own,
                   bench->copy, bench->copy);
    assert_int_equal(system(line), 0);
    printf("%-28s %8.0f ms\n", "cp and sync", now_ms() - begin_ms);
    disk_folder_remove(bench->copy);
}

static void connect_over_loopback(int ret_ends[2])
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int listening = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    socklen_t size = sizeof name;

    assert_int_equal(bind(listening, (struct sockaddr *)&name, size), 0);
    assert_int_equal(listen(listening, 1), 0);
    assert_int_equal(getsockname(listening, (struct sockaddr *)&name, &size), 0);
    ret_ends[0] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(ret_ends[0], (struct sockaddr *)&name, size), 0);
    ret_ends[1] = accept(listening, NULL, NULL);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(setsockopt(ret_ends[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    }
    (void)close(listening);
}

static void move_begin(struct bench *bench)
{
    const struct view key = view_string(TEST_DISK_KEY);
    int ends[2];

    test_store_start(&bench->destination, &bench->loop);
    assert_ok(test_store_setup(&bench->destination, bench->copy, bench->size, NULL));
    connect_over_loopback(ends);
    disk_client_receive(bench->destination.client, ends[0], key, NULL, NULL);
    disk_client_send(bench->source.client, ends[1], key, test_store_on_answer, &bench->source);
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static void copy_begin(struct bench *bench)
{
    int files[STORE_FILE_COUNT];

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        files[i] = disk_folder_open(bench->copy, (enum store_file)i);
    }
    disk_client_copy(bench->source.client, files, test_store_on_answer, &bench->source);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(files[i]);
    }
}

static void store_copy(struct bench *bench, bool moves, bool writes)
{
    struct test_store *source = &bench->source;
    double begin_ms = now_ms(), in_step_ms;

    disk_folder_make(bench->copy);
    (moves ? move_begin : copy_begin)(bench);
    while (test_store_wait(source) == STATUS_OK && source->copy.state == DISK_COPY_UNDER_WAY) {
        guest_live(bench, writes);
        disk_client_ask(source->client, DISK_REQUEST_LOOK, test_store_on_answer, source);
    }
    in_step_ms = now_ms() - begin_ms;
    for (unsigned i = 0; i < WRITES_IN_STEP; i++) {
        guest_live(bench, writes);
    }
    begin_ms = now_ms();
    disk_client_ask(source->client, moves ? DISK_REQUEST_RELEASE : DISK_REQUEST_CUT,
                    test_store_on_answer, source);
    assert_ok(test_store_wait(source));
    assert_int_equal(source->copy.state, moves ? DISK_COPY_ARRIVED : DISK_COPY_NONE);
    printf("%-12s %-15s %8.0f ms, end %6.1f ms\n", moves ? "over TCP," : "to files,",
           writes ? "guest writes" : "guest rests", in_step_ms, now_ms() - begin_ms);
    assert_ok(test_store_run(source, source->state, 1, bench->size));
    assert_int_equal(test_store_end(&bench->destination), 0);
    disk_folder_remove(bench->copy);
}

TEST(copies)
{
    static const struct disk_state untaken;
    static struct bench bench;
    const char *mib = getenv("BENCH_MIB");

    (void)state;
    bench.mib = mib ? (unsigned)strtoul(mib, NULL, 10) : 1024;
    assert_true(bench.mib > 0);
    bench.size = (uint64_t)(1 + bench.mib) * MIB;
    assert_int_equal(uv_loop_init(&bench.loop), 0);
    disk_folder_make(bench.own);
    test_store_start(&bench.source, &bench.loop);
    assert_ok(test_store_setup(&bench.source, bench.own, bench.size, &untaken));
    test_store_greet(&bench.source);
    assert_ok(test_store_run(&bench.source, untaken, 1, bench.size));
    for (unsigned i = 0; i < bench.mib; i++) {
        guest_write(&bench, i);
    }
    assert_ok(test_store_note(&bench.source));
    plain_copy(&bench);
    for (unsigned i = 0; i < 4; i++) {
        store_copy(&bench, i % 2, i / 2);
    }
    assert_int_equal(test_store_end(&bench.source), 0);
    disk_folder_remove(bench.own);
}
