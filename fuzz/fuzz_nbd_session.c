/* What a QEMU that was taken over might say to tccp-disk. The first byte is the size of the pieces
 * in which it comes; after its end come zeroes, for one long write. */
#include "nodeagent/helpers/disk/nbd_session.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A sanitizer sees whether it is there. */
static void ends_touch(struct view view)
{
    if (view.size > 0) {
        (void)*(const volatile uint8_t *)view.data;
        (void)*(const volatile uint8_t *)(view.data + view.size - 1);
    }
}

static enum status range_check(uint64_t offset, size_t size)
{
    ASSERT(size > 0 && size <= STORE_WRITE_SIZE_MAX && (offset | size) % STORE_BLOCK_SIZE == 0);
    ASSERT(offset < STORE_SIZE_MAX && offset + size <= STORE_SIZE_MAX);
    return (enum status)(offset / STORE_BLOCK_SIZE % STATUS_COUNT);
}

static enum status on_read(UNUSED void *argument, uint64_t offset, void *ret_data, size_t size)
{
    ends_touch((struct view){ret_data, size});
    return range_check(offset, size);
}

static enum status on_write(UNUSED void *argument, uint64_t offset, struct view data)
{
    ends_touch(data);
    return range_check(offset, data.size);
}

static enum status on_discard(void *argument, uint64_t offset, size_t size)
{
    (void)argument;
    ASSERT(size > 0 && size <= DISK_DISCARD_SIZE_MAX && offset <= STORE_SIZE_MAX - size);
    ASSERT((offset | size) % STORE_BLOCK_SIZE == 0);
    return STATUS_OK;
}

static enum status on_flush(UNUSED void *argument)
{
    return STATUS_OK;
}

static enum status on_flush_begin(UNUSED void *argument)
{
    return STATUS_BUSY;
}

static void on_foresee(UNUSED void *argument, uint64_t offset, size_t size)
{
    (void)range_check(offset, size);
}

static void on_announce(UNUSED void *argument, uint64_t offset, size_t size, UNUSED bool is_write)
{
    (void)range_check(offset, size);
}

static enum status serve_all(struct nbd_session *session)
{
    do {
        nbd_session_foresee(session);
        (void)nbd_session_overtake_reads(session);
        while (nbd_session_can_serve(session)) {
            TRY(nbd_session_serve(session));
        }
        nbd_session_poll_flush(session);
        ends_touch(nbd_session_output(session));
        nbd_session_sent(session, nbd_session_output(session).size);
    } while (nbd_session_can_serve(session));
    return STATUS_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct nbd_export export = {on_read,        on_write,         on_flush,   NULL,
                                      STORE_SIZE_MAX, STORE_BLOCK_SIZE, on_foresee, on_discard,
                                      on_announce,    on_flush_begin,   on_flush,   0};
    OWN(nbd_session) struct nbd_session *session = NULL;
    struct reader reader = reader_of((struct view){data, size});
    const size_t piece = reader_u8(&reader) + 1U;
    enum status status = nbd_session_new(&export, &session);

    while (status == STATUS_OK && !reader.bad) {
        size_t count;
        uint8_t *room = nbd_session_room(session, &count);

        ASSERT(count > 0);
        if (reader.left > 0) {
            count = count < piece ? count : piece;
            count = count < reader.left ? count : reader.left;
        }
        reader_copy(&reader, room, count);
        nbd_session_received(session, count);
        status = serve_all(session);
    }
    return 0;
}
