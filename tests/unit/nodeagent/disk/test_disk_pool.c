/* The engine's side of a link, against a tccp-rbd that the test plays and that misbehaves. The real
 * one is tested with real Ceph, in tests/system/disks/ceph*.bats. */
#include "tests/support/base/test.h"

#include "lib/appliance/ceph_names.h"
#include "lib/disk/store_image.h"
#include "nodeagent/helpers/disk/disk_pool.h"
#include "nodeagent/pool/pool_link.h"
#include "nodeagent/pool/pool_settings.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

static struct {
    int fds[STORE_FILE_COUNT], server;
    struct pool_link *link;
} world;

static int world_open(UNUSED void **state)
{
    int ends[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
    world.fds[0] = ends[0];
    world.server = ends[1];
    world.fds[1] = memfd_create("pool", 0);
    assert_int_equal(ftruncate(world.fds[1], POOL_MEMORY_SIZE), 0);
    assert_ok(pool_link_new(world.fds[0], world.fds[1], &world.link));
    return 0;
}

static int world_close(UNUSED void **state)
{
    pool_link_free(world.link);
    return close(world.fds[0]) | close(world.fds[1]) | close(world.server);
}

TESTS_HAVE(.before_each = world_open, .after_each = world_close);

static struct pool_request request_expect(enum pool_request_kind kind)
{
    uint8_t message[sizeof(struct pool_request)];
    const ssize_t size = recv(world.server, message, sizeof message, MSG_DONTWAIT);
    struct pool_request request;

    assert_true(size > 0);
    assert_ok(pool_request_parse((struct view){message, (size_t)size}, &request));
    assert_int_equal(request.kind, kind);
    return request;
}

static bool is_silent(void)
{
    return recv(world.server, &(char){0}, 1, MSG_DONTWAIT) < 0;
}

static void reply_send(uint32_t slot, uint32_t error)
{
    const struct pool_reply reply = {.slot = slot, .error = error};

    assert_int_equal(send(world.server, &reply, sizeof reply, 0), sizeof reply);
}

static int call_without_patience(const char *data)
{
    return pool_link_call(world.link, &(struct pool_request){.kind = POOL_REQUEST_PUT},
                          view_string(data), 0, NULL);
}

TEST(an_overdue_request_keeps_its_slot_and_its_memory)
{
    assert_int_equal(call_without_patience("first"), ETIMEDOUT);
    (void)request_expect(POOL_REQUEST_PUT);
    assert_int_equal(call_without_patience("other"), ETIMEDOUT);
    assert_true(is_silent());
    assert_memory_equal(pool_link_data(world.link), "first", 5);

    /* The late reply must not be taken for that of the next request. */
    reply_send(POOL_SLOT_CALL, 0);
    assert_int_equal(call_without_patience("other"), ETIMEDOUT);
    (void)request_expect(POOL_REQUEST_PUT);
    assert_false(pool_link_is_lost(world.link));
}

TEST(a_reply_that_nobody_waits_for_loses_the_link)
{
    reply_send(3, 0);
    assert_false(pool_link_receive(world.link, false));
    assert_true(pool_link_is_lost(world.link));
    assert_int_equal(call_without_patience(""), ESHUTDOWN);
    assert_true(is_silent());
}

TEST(a_reply_for_a_slot_that_does_not_exist_loses_the_link)
{
    reply_send(POOL_SLOT_COUNT, 0);
    assert_false(pool_link_receive(world.link, true));
    assert_true(pool_link_is_lost(world.link));
}

static struct store_files flush_begin(struct disk_pool **ret_pool, uint32_t *ret_slot)
{
    static const uint8_t block[STORE_BLOCK_SIZE] = {1};
    struct store_files files;

    assert_ok(disk_pool_new(world.fds, ret_pool));
    files = disk_pool_calls(*ret_pool);
    assert_ok(files.write(files.argument, STORE_FILE_LOG, 0, block, sizeof block));
    disk_queue_submit(disk_pool_queue(*ret_pool));
    files.sync_begin(files.argument, 1U << STORE_FILE_LOG);
    *ret_slot = request_expect(POOL_REQUEST_WRITE).slot;
    return files;
}

TEST(a_flush_ends_only_when_its_write_is_answered_and_sends_nothing_itself)
{
    struct disk_pool *pool;
    uint32_t slot;
    const struct store_files files = flush_begin(&pool, &slot);

    assert_int_equal(files.sync_end(files.argument, false), STATUS_BUSY);
    reply_send(slot, 0);
    assert_ok(files.sync_end(files.argument, false));
    assert_true(is_silent());
    disk_pool_free(pool);
}

TEST(a_fenced_writer_confirms_no_flush_and_never_writes_again)
{
    struct disk_pool *pool;
    uint32_t slot;
    const struct store_files files = flush_begin(&pool, &slot);

    reply_send(slot, ESHUTDOWN);
    assert_int_equal(files.sync_end(files.argument, false), STATUS_IO);
    assert_int_equal(files.drain(files.argument), STATUS_IO);
    assert_true(disk_pool_is_lost(pool));
    assert_true(is_silent());
    disk_pool_free(pool);
}

/* Stored images depend on these numbers. */
TEST(the_layout_of_an_image_is_that_of_version_1)
{
    const uint64_t mib = 1 << 20;

    assert_int_equal(store_image_run_at(STORE_FILE_LOG, 4096).offset, 4096);
    assert_int_equal(store_image_run_at(STORE_FILE_LOG, 256 * mib).size, 0);
    assert_int_equal(store_image_run_at(STORE_FILE_DATA, 0).offset, 256 * mib);
    assert_int_equal(store_image_run_at(STORE_FILE_DATA, 1023 * mib).size, mib);
    assert_int_equal(store_image_run_at(STORE_FILE_DATA, 1024 * mib).offset, 1312 * mib);
    assert_int_equal(store_image_run_at(STORE_FILE_LEAVES, 29 * mib).offset, 2337 * mib);
    assert_int_equal(store_image_run_at(STORE_FILE_TREE, 0).offset, 1308 * mib);
    assert_int_equal(store_image_size_for(1312 * mib - 1), 1312 * mib);
    assert_int_equal(store_image_size_for(1312 * mib), 2368 * mib);
}

#define KEY "AQBvaBFZAAAAABAA9VHgwCg3rWn8fMaX8KL01A=="
#define OTHER_KEY "AQBvaBFZAAAAABAA9VHgwCg3rWn8fMaX8KL02A=="

TEST(the_key_is_found_in_every_form_that_ceph_prints)
{
    static const char *const files[] = {
        KEY,
        "\xef\xbb\xbf" KEY "\r\n",
        "[client.tccp]\n\tkey = " KEY "\n\tcaps mon = \"profile rbd\"\n",
        "[client.admin]\r\nkey=" OTHER_KEY "\r\n[client.tccp]\r\nkey=" KEY "\r\n",
    };
    struct view key;

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        assert_ok(ceph_key_parse(view_string(files[i]), "tccp", &key));
        assert_true(view_equal(key, view_string(KEY)));
    }
    assert_int_equal(ceph_key_parse(view_string("[client.admin]\nkey = " KEY), "tccp", &key),
                     STATUS_NOT_FOUND);
    assert_int_equal(ceph_key_parse(view_string("secret"), "tccp", &key), STATUS_MALFORMED);
}

TEST(a_key_of_the_type_aes256k_is_recognized)
{
    assert_false(ceph_key_is_aes256k(view_string(KEY)));
    assert_false(ceph_key_is_aes256k(view_string("Ag")));
    assert_false(ceph_key_is_aes256k(view_string("AgEA"))); /* the type 258 */
    assert_true(ceph_key_is_aes256k(view_string("AgAA")));
    assert_true(ceph_key_is_aes256k(view_string("AgD/")));
}
