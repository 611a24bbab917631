/* The NBD server against a client that says anything, byte by byte. */
#include "tests/support/disk/disk_world.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/helpers/disk/failed_reads.h"
#include "nodeagent/helpers/disk/nbd_session.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { BLOCK = STORE_BLOCK_SIZE };
#define TEXT(text) ((struct view){(const uint8_t *)(text), sizeof(text) - 1})

static struct {
    struct nbd_session *session;
    enum status status; /* of every call */
    char calls[32];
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

static enum status on_flush_begin(UNUSED void *argument)
{
    (void)called('b');
    return STATUS_BUSY;
}

static enum status on_flush_end(UNUSED void *argument)
{
    return called('e');
}

static enum status on_discard(UNUSED void *argument, UNUSED uint64_t offset, UNUSED size_t size)
{
    return called('d');
}

static void on_foresee(UNUSED void *argument, uint64_t offset, UNUSED size_t size)
{
    (void)called((char)('0' + offset / BLOCK));
}

static void on_announce(UNUSED void *argument, UNUSED uint64_t offset, UNUSED size_t size,
                        bool is_write)
{
    (void)called(is_write ? 'W' : 'R');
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
        nbd_session_received(peer.session, 1);
        while (nbd_session_can_serve(peer.session)) {
            TRY(nbd_session_serve(peer.session));
            drain();
        }
    }
    return STATUS_OK;
}

static int renew(UNUSED void **state)
{
    nbd_session_free(peer.session);
    memset(&peer, 0, sizeof peer);
    assert_ok(nbd_session_new(&(struct nbd_export){on_read, on_write, on_flush, NULL,
                                                   STORE_SIZE_MAX, BLOCK, on_foresee, on_discard,
                                                   on_announce, on_flush_begin, on_flush_end, 0},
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

/* The request arrives, and is not served yet. */
static void arrive(uint32_t command, uint64_t block, uint32_t size)
{
    const size_t whole = NBD_HEAD_SIZE + ((command & 0xffff) == NBD_WRITE ? size : 0);
    size_t room;
    uint8_t *input = nbd_session_room(peer.session, &room);

    assert_true(whole <= room);
    memset(input, 0, whole);
    nbd_head_make(command, block * BLOCK, size, input);
    nbd_session_received(peer.session, whole);
}

/* Returns the calls of the next batch. */
static const char *batch(void)
{
    memset(peer.calls, 0, sizeof peer.calls);
    nbd_session_foresee(peer.session);
    while (nbd_session_can_serve(peer.session)) {
        assert_ok(nbd_session_serve(peer.session));
    }
    nbd_session_sent(peer.session, nbd_session_output(peer.session).size);
    return peer.calls;
}

TEST(reads_are_foreseen_once_and_within_a_bound)
{
    assert_ok(say(nbd_client_greeting()));
    arrive(NBD_READ, 0, 512);
    for (unsigned i = 0; i < 6; i++) {
        arrive(NBD_READ, i, STORE_WRITE_SIZE_MAX);
    }
    assert_string_equal(batch(), "");
    assert_string_equal(batch(), "RRRRR012r");
    assert_string_equal(batch(), "R3r");
    assert_string_equal(batch(), "4r");
}

TEST(small_writes_and_flushes_can_overtake_reads_which_keep_their_order)
{
    assert_ok(say(nbd_client_greeting()));
    arrive(NBD_READ, 1, BLOCK);
    arrive(NBD_READ, 2, 2 * BLOCK);
    arrive(NBD_WRITE, 3, BLOCK);
    arrive(NBD_WRITE, 4, 32 * BLOCK);
    assert_false(nbd_session_overtake_reads(peer.session));
    nbd_session_foresee(peer.session);
    assert_true(nbd_session_overtake_reads(peer.session));
    assert_ok(nbd_session_serve(peer.session));
    assert_string_equal(peer.calls, "RRWW12w");
    assert_false(nbd_session_overtake_reads(peer.session));
    assert_ok(nbd_session_serve(peer.session));
    assert_int_equal(nbd_session_output(peer.session).size, 2 * 16 + BLOCK);
    assert_string_equal(batch(), "rw");

    arrive(NBD_READ, 1, BLOCK);
    arrive(NBD_FLUSH, 0, 0);
    nbd_session_foresee(peer.session);
    assert_true(nbd_session_overtake_reads(peer.session));
    assert_string_equal(batch(), "br");
}

TEST(no_reply_waits_for_the_sync_of_another_request)
{
    const uint32_t commands[] = {NBD_READ,  NBD_WRITE, NBD_READ,
                                 NBD_FLUSH, NBD_READ,  NBD_WRITE | NBD_FUA};

    assert_ok(say(nbd_client_greeting()));
    for (unsigned i = 0; i < ARRAY_SIZE(commands); i++) {
        arrive(commands[i], i, BLOCK);
    }
    assert_string_equal(batch(), "RWR02rwr");
    assert_string_equal(batch(), "br");
    assert_string_equal(batch(), "wf");
    assert_int_equal(ask(NBD_FLUSH, 0, 0), 0);
    assert_string_equal(peer.calls, "f");

    peer.status = STATUS_BUSY;
    nbd_session_poll_flush(peer.session);
    assert_int_equal(nbd_session_output(peer.session).size, 0);
    peer.status = STATUS_FULL;
    nbd_session_poll_flush(peer.session);
    assert_int_equal(nbd_session_output(peer.session).size, 16);
    assert_int_equal(nbd_session_output(peer.session).data[7], ENOSPC);
    assert_false(nbd_session_is_flushing(peer.session));
}

/* The writes come for the blocks 0, 1, 2 and so on, and each is filled with its number. */
static enum status on_numbered_write(void *argument, uint64_t offset, struct view data)
{
    unsigned *count = argument;

    assert_int_equal(offset / BLOCK, *count);
    assert_int_equal(data.data[0], (*count)++);
    assert_int_equal(memcmp(data.data, data.data + 1, data.size - 1), 0);
    return STATUS_OK;
}

TEST(writes_of_any_size_arrive_whole_however_the_stream_is_cut)
{
    enum { COUNT = 120 };
    static uint8_t request[NBD_HEAD_SIZE + STORE_WRITE_SIZE_MAX];
    OWN(writer) struct writer stream = writer_new(COUNT * sizeof request);
    OWN(bytes) struct bytes bytes = {0};
    unsigned seed = 1, count = 0;
    const struct nbd_export export = {.write = on_numbered_write,
                                      .argument = &count,
                                      .size = STORE_SIZE_MAX,
                                      .block_size = BLOCK};

    for (unsigned i = 0; i < COUNT; i++) {
        const uint32_t size = (uint32_t)BLOCK << rand_r(&seed) % 9;

        nbd_head_make(NBD_WRITE, i * BLOCK, size, request);
        memset(request + NBD_HEAD_SIZE, (int)i, size);
        writer_view(&stream, (struct view){request, NBD_HEAD_SIZE + size});
    }
    assert_ok(writer_take(&stream, &bytes));
    nbd_session_free(peer.session);
    assert_ok(nbd_session_new(&export, &peer.session));
    drain();
    assert_ok(say(nbd_client_greeting()));
    for (struct reader reader = reader_of(bytes_view(&bytes)); count < COUNT; (void)batch()) {
        size_t size;
        uint8_t *room = nbd_session_room(peer.session, &size);

        size = min_u64(min_u64(size, reader.left), 1U << rand_r(&seed) % 30);
        assert_true(size > 0 || nbd_session_can_serve(peer.session));
        reader_copy(&reader, room, size);
        nbd_session_received(peer.session, size);
    }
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
    assert_int_equal(ask(NBD_READ, BLOCK, BLOCK), EIO);
    assert_int_equal(ask(NBD_FLUSH, 0, 0), EIO);
    peer.status = STATUS_FULL;
    assert_int_equal(ask(NBD_WRITE | NBD_FUA, 0, BLOCK), ENOSPC);
    peer.status = STATUS_DENIED;
    assert_int_equal(ask(NBD_WRITE, 0, BLOCK), EPERM);
}

TEST(a_failed_read_refuses_one_write_of_its_block_unless_it_is_read_first)
{
    assert_ok(say(nbd_client_greeting()));
    peer.status = STATUS_IO;
    assert_int_equal(ask(NBD_READ, BLOCK, BLOCK), EIO);
    assert_int_equal(ask(NBD_READ, 4 * BLOCK, 2 * BLOCK), EIO);
    assert_int_equal(ask(NBD_READ, 8 * BLOCK, BLOCK), EIO);
    peer.status = STATUS_OK;
    assert_int_equal(ask(NBD_WRITE, 2 * BLOCK, 2 * BLOCK), 0);
    assert_int_equal(ask(NBD_WRITE, 0, 2 * BLOCK), EIO);
    assert_string_equal(peer.calls, "");
    assert_int_equal(ask(NBD_WRITE, 0, 2 * BLOCK), 0);
    assert_int_equal(ask(NBD_WRITE, 4 * BLOCK, 2 * BLOCK), EIO);
    assert_int_equal(ask(NBD_READ, 8 * BLOCK, BLOCK), 0);
    assert_int_equal(ask(NBD_WRITE, 8 * BLOCK, BLOCK), 0);
}

TEST(more_failed_reads_than_can_be_recorded_refuse_every_write)
{
    const uint64_t elsewhere = (uint64_t)(FAILED_READS_BLOCK_COUNT_MAX + 1) * BLOCK;
    struct failed_reads reads;

    failed_reads_init(&reads, BLOCK);
    for (uint64_t block = 0; block < FAILED_READS_BLOCK_COUNT_MAX; block++) {
        failed_reads_note(&reads, block * BLOCK, BLOCK, true);
    }
    assert_false(failed_reads_refuse_write(&reads, elsewhere, BLOCK));
    failed_reads_note(&reads, elsewhere, BLOCK, true);
    assert_true(failed_reads_refuse_write(&reads, elsewhere, BLOCK));
    assert_true(failed_reads_refuse_write(&reads, elsewhere, BLOCK));
    failed_reads_free(&reads);
}
