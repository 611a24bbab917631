/* The NBD server against a client that says anything, byte by byte. */
#include "tests/support/disk/disk_world.h"

#include "nodeagent/helpers/disk/nbd_session.h"

#include <errno.h>
#include <string.h>

enum { BLOCK = STORE_BLOCK_SIZE };
#define TEXT(text) ((struct view){(const uint8_t *)(text), sizeof(text) - 1})

static struct {
    struct nbd_session *session;
    enum status status; /* of every call */
    char calls[8];
    uint8_t output[2 * BLOCK];
    size_t output_size;
} peer;

static enum status called(char letter)
{
    peer.calls[strlen(peer.calls)] = letter;
    return peer.status;
}

static enum status on_read(UNUSED void *argument, UNUSED uint64_t offset, void *data, size_t size)
{
    memset(data, 7, size);
    return called('r');
}

static enum status on_write(UNUSED void *argument, UNUSED uint64_t offset, UNUSED struct view data)
{
    return called('w');
}

static enum status on_flush(UNUSED void *argument)
{
    return called('f');
}

static enum status on_discard(UNUSED void *argument, UNUSED uint64_t offset, UNUSED size_t size)
{
    return called('d');
}

static void on_foresee(UNUSED void *argument, uint64_t offset, UNUSED size_t size)
{
    (void)called((char)('0' + offset / BLOCK));
}

static void drain(void)
{
    while (nbd_session_output(peer.session).size > 0) {
        assert_true(peer.output_size < sizeof peer.output);
        peer.output[peer.output_size++] = nbd_session_output(peer.session).data[0];
        nbd_session_sent(peer.session, 1);
    }
}

static enum status say(struct view input)
{
    for (size_t i = 0, room; i < input.size; i++) {
        *nbd_session_room(peer.session, &room) = input.data[i];
        TRY(nbd_session_received(peer.session, 1));
        drain();
    }
    return STATUS_OK;
}

static int renew(UNUSED void **state)
{
    nbd_session_free(peer.session);
    memset(&peer, 0, sizeof peer);
    assert_ok(nbd_session_new(&(struct nbd_export){on_read, on_write, on_flush, NULL,
                                                   STORE_SIZE_MAX, BLOCK, on_foresee, on_discard},
                              &peer.session));
    drain();
    return 0;
}

TESTS_HAVE(.before_each = renew);

/* The reply's error. */
static unsigned ask(uint32_t command, uint64_t offset, uint32_t size)
{
    static const uint8_t data[2 * BLOCK];
    uint8_t head[NBD_HEAD_SIZE];

    memset(peer.calls, 0, sizeof peer.calls);
    peer.output_size = 0;
    nbd_head_make(command, offset, size, head);
    assert_ok(say(VIEW_OF_ARRAY(head)));
    if ((command & 0xffff) == NBD_WRITE) {
        assert_ok(say((struct view){data, size}));
    }
    assert_memory_equal(peer.output + 8, head + 8, 8);
    assert_int_equal(peer.output_size, command == NBD_READ && !peer.output[7] ? 16 + size : 16);
    return peer.output[7];
}

TEST(a_handshake_that_is_not_fixed_newstyle_ends_the_session)
{
    const struct view wrong[] = {
        TEXT("\0\0\0\0"),
        TEXT("\0\0\0\5"),
        TEXT("\0\0\0\1IHAVEOPS\0\0\0\7\0\0\0\0"),
        TEXT("\0\0\0\1IHAVEOPT\0\0\0\7\0\0\x20\1"),
        TEXT("\0\0\0\1IHAVEOPT\0\0\0\1\0\0\0\0"),
    };

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(say(wrong[i]), STATUS_MALFORMED);
        (void)renew(state);
    }
    assert_status(say(TEXT("\0\0\0\1IHAVEOPT\0\0\0\2\0\0\0\0")), STATUS_CLOSED);
}

TEST(options_that_are_unknown_or_wrong_are_declined_and_the_sizes_are_told)
{
    assert_ok(say(TEXT("\0\0\0\1IHAVEOPT\0\0\0\10\0\0\0\0")));
    assert_memory_equal(peer.output + 18 + 8, "\0\0\0\10\x80\0\0\1\0\0\0\0", 12);
    assert_ok(say(TEXT("IHAVEOPT\0\0\0\7\0\0\0\6\0\0\0\0\0\1")));
    assert_memory_equal(peer.output + 38 + 8, "\0\0\0\7\x80\0\0\3\0\0\0\0", 12);
    assert_ok(say(TEXT("IHAVEOPT\0\0\0\6\0\0\0\6\0\0\0\0\0\0")));
    peer.output_size = 0;
    assert_ok(say(TEXT("IHAVEOPT\0\0\0\7\0\0\0\11\0\0\0\1x\0\1\0\3")));
    assert_memory_equal(peer.output + 20, "\0\0\0\0\x20\0\0\0\0\0\0\55", 12);
    assert_memory_equal(peer.output + 52, "\0\3\0\0\x10\0\0\0\x10\0\0\x10\0\0", 14);
    assert_int_equal(ask(NBD_FLUSH, 0, 0), 0);
}

/* Of requests for the blocks from `first` on, of which the last is not whole. Returns the calls. */
static const char *foresee(unsigned first, const uint32_t *commands, size_t count, uint32_t size)
{
    uint8_t heads[8][NBD_HEAD_SIZE];

    memset(peer.calls, 0, sizeof peer.calls);
    for (size_t i = 0; i < count; i++) {
        nbd_head_make(commands[i], (first + i) * BLOCK, size, heads[i]);
    }
    nbd_session_foresee(peer.session,
                        (struct view){(const uint8_t *)heads, count * NBD_HEAD_SIZE - 1});
    return peer.calls;
}

TEST(reads_are_foreseen_once_within_a_bound_and_not_past_another_request)
{
    const uint32_t reads[6] = {NBD_READ}, mixed[] = {NBD_READ, NBD_WRITE, NBD_READ, NBD_READ};

    assert_false(nbd_session_may_foresee(peer.session));
    assert_ok(say(nbd_client_greeting()));
    assert_string_equal(foresee(0, reads, 3, 512), "");
    assert_string_equal(foresee(0, mixed, 4, BLOCK), "0");
    assert_string_equal(foresee(0, reads, 3, BLOCK), "1");
    assert_int_equal(ask(NBD_READ, 0, BLOCK), 0);
    assert_string_equal(foresee(1, reads, 6, STORE_WRITE_SIZE_MAX), "23");
}

TEST(a_request_outside_the_rules_never_reaches_the_store)
{
    static const struct {
        uint32_t command;
        uint64_t offset;
        uint32_t size, error;
    } wrong[] = {
        {NBD_READ, 512, BLOCK, EINVAL},
        {NBD_READ, 0, 512, EINVAL},
        {NBD_READ, 0, 0, EINVAL},
        {NBD_READ, 0, STORE_WRITE_SIZE_MAX + BLOCK, EINVAL},
        {NBD_READ, STORE_SIZE_MAX, BLOCK, EINVAL},
        {NBD_READ, UINT64_MAX - BLOCK + 1, 2 * BLOCK, EINVAL},
        {NBD_WRITE, 0, 100, EINVAL},
        {NBD_WRITE, 0, 0, EINVAL},
        {NBD_WRITE, STORE_SIZE_MAX - BLOCK, 2 * BLOCK, ENOSPC},
        {NBD_WRITE | NBD_FUA << 1, 0, BLOCK, EINVAL},
        {NBD_TRIM, 512, BLOCK, EINVAL},
        {NBD_TRIM, 0, DISK_DISCARD_SIZE_MAX + BLOCK, EINVAL},
        {NBD_TRIM, STORE_SIZE_MAX - BLOCK, 2 * BLOCK, EINVAL},
        {5, 0, BLOCK, EINVAL},
    };
    uint8_t head[NBD_HEAD_SIZE];

    assert_ok(say(nbd_client_greeting()));
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_int_equal(ask(wrong[i].command, wrong[i].offset, wrong[i].size), wrong[i].error);
        assert_string_equal(peer.calls, "");
    }
    nbd_head_make(NBD_WRITE, 0, STORE_WRITE_SIZE_MAX + 1, head);
    assert_status(say(VIEW_OF_ARRAY(head)), STATUS_MALFORMED);
}

TEST(fua_flushes_and_a_failure_has_its_errno_and_no_data)
{
    assert_ok(say(nbd_client_greeting()));
    assert_int_equal(ask(NBD_WRITE, 0, BLOCK), 0);
    assert_string_equal(peer.calls, "w");
    assert_int_equal(ask(NBD_WRITE | NBD_FUA, 0, BLOCK), 0);
    assert_string_equal(peer.calls, "wf");
    assert_int_equal(ask(NBD_TRIM | NBD_FUA, 0, DISK_DISCARD_SIZE_MAX), 0);
    assert_string_equal(peer.calls, "df");
    assert_int_equal(ask(NBD_READ, STORE_SIZE_MAX - BLOCK, BLOCK), 0);
    assert_true(peer.output[16] == 7 && peer.output[16 + BLOCK - 1] == 7);
    peer.status = STATUS_UNTRUSTED;
    assert_int_equal(ask(NBD_READ, 0, BLOCK), EIO);
    assert_int_equal(ask(NBD_FLUSH, 0, 0), EIO);
    peer.status = STATUS_FULL;
    assert_int_equal(ask(NBD_WRITE | NBD_FUA, 0, BLOCK), ENOSPC);
    peer.status = STATUS_DENIED;
    assert_int_equal(ask(NBD_WRITE, 0, BLOCK), EPERM);
}
