/* The stream of a detached disk is recorded, changed or cut short, and then received. */
#include "tests/support/base/test.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "nodeagent/migration/disk_stream.h"
#include "nodeagent/storage/directory_driver.h"

#include <stdlib.h>
#include <sys/socket.h>

static char directory[32];
static struct storage storage;
static atomic_bool is_cancelled;
static struct disk_stream stream;
static struct refusal refusal;
static uint8_t recording[64 << 10];
static size_t recorded_size;

static bool holds(const char *command)
{
    char line[1024];

    (void)snprintf(line, sizeof line, "cd %s && id=%s && %s", directory,
                   hex_digest(&stream.place.disk).text, command);
    return system(line) == 0; // NOLINT(cert-env33-c)
}

static int set_up(UNUSED void **state)
{
    int pair[2];

    (void)snprintf(directory, sizeof directory, "/tmp/tccp-stream-XXXXXX");
    assert_non_null(mkdtemp(directory));
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    storage = storage_of_directory(directory, NULL);
    stream =
        (struct disk_stream){.place = {&storage, sha256(view_string("a disk"))},
                             .order = {.state.sequence = 1, .snapshot_count = 1, .snapshots = {4}},
                             .generation = 7,
                             .copying.is_cancelled = &is_cancelled,
                             .socket = pair[0]};
    assert_ok(secret_new(DISK_STREAM_SECRET_SIZE, &stream.secret));
    assert_true(holds("mkdir $id && cd $id && touch 0.leaves 0.log && echo wrapped >keys && "
                      "truncate -s 8M 0.data && yes | head -c 4096 | tee 0.tree >>0.data"));
    assert_ok(disk_stream_send(&stream, &refusal));
    fd_close(&pair[0]);
    recorded_size = (size_t)fd_read_all(pair[1], recording, sizeof recording);
    fd_close(&pair[1]);
    return !holds("mv $id sent");
}

static int tear_down(UNUSED void **state)
{
    secret_free(&stream.secret);
    return !holds("rm -r \"$PWD\"");
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static enum status receive(size_t size)
{
    enum status status;
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_true(fd_write_all(pair[0], (struct view){recording, size}));
    fd_close(&pair[0]);
    stream.socket = pair[1];
    status = disk_stream_receive(&stream, &refusal);
    fd_close(&pair[1]);
    return status;
}

TEST(a_stream_that_is_changed_or_cut_short_leaves_nothing)
{
    const size_t offsets[] = {0, 32, 40, recorded_size / 2, recorded_size - 1};

    for (size_t i = 0; i < ARRAY_SIZE(offsets); i++) {
        assert_int_equal(receive(offsets[i]), STATUS_CLOSED);
        recording[offsets[i]] ^= 1;
        assert_int_equal(receive(recorded_size), STATUS_UNTRUSTED);
        recording[offsets[i]] ^= 1;
        assert_true(holds("test ! -e $id -a ! -e incoming/$id"));
    }
}

TEST(a_disk_arrives_sparse_and_without_a_snapshot_that_was_lost)
{
    assert_ok(receive(recorded_size));
    assert_true(holds("diff -r -x 'moved.*' sent $id && test $(du -sk $id | cut -f 1) -lt 1024"));
}

TEST(a_late_attempt_does_not_replace_the_copy_that_has_arrived)
{
    assert_ok(receive(recorded_size));
    assert_true(holds("echo written >$id/0.log"));
    assert_ok(receive(recorded_size));
    assert_true(holds("grep -q written $id/0.log"));
}

TEST(a_forgotten_move_with_the_same_generation_does_not_count_as_the_arrival)
{
    assert_ok(receive(recorded_size));
    assert_true(holds("echo forgotten >$id/0.log"));
    stream.order.state.writer++;
    assert_ok(receive(recorded_size));
    assert_true(holds("diff -r -x 'moved.*' sent $id && grep -q forgotten set-aside/$id/0.log"));
}
