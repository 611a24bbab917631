#include "tests/support/console/console_fixture.h"

#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "tests/support/transport/loop.h"

#include <inttypes.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { WAIT_MS = 60000, WRITER_SIZE_MAX = 16 << 20, PIECE_SIZE = 32 * 1024 };

/* --- the node --- */

static enum status on_send(void *argument, struct view payload)
{
    struct site *site = argument;
    OWN(bytes) struct bytes storage = {0};
    struct console_frame frame;

    if (site->is_busy) {
        return STATUS_BUSY;
    }
    assert_ok(console_frame_parse(payload, &frame, &storage));
    for (size_t i = 0; i < SITE_READER_MAX; i++) {
        struct reader_end *reader = site->readers[i];

        if (reader && reader->tunnel.channel == frame.channel) {
            writer_sized32(&reader->inbox, payload);
            writer_view(&reader->wire, payload);
            reader->frame_count++;
        }
    }
    return STATUS_OK;
}

static enum status on_identity(void *argument, struct registrant_identity *ret_identity)
{
    const struct site *site = argument;

    *ret_identity = (struct registrant_identity){.registration_id = 5,
                                                 .certificate = bytes_view(&site->certificate),
                                                 .tk_sign = site->vm->tk_sign};
    return STATUS_OK;
}

void site_reopen(struct site *site)
{
    console_free(site->console);
    assert_ok(
        console_open(site->consoles, &site->vm->vm, site->agent_fd, site->area, &site->console));
}

void site_give_keys(struct site *site, uint64_t start_generation)
{
    const struct digest first = public_key_id(site->vm->cust_public),
                        second = public_key_id(site->vm->peer_public);
    const struct owner_table owners = owner_table_initial(&site->vm->vm, &first, &second);

    console_set_owners(site->console, &owners);
    assert_ok(console_set_key(site->console, start_generation, VIEW_OF_ARRAY(site->vm->key)));
}

void site_open(struct site *site, struct vm_fixture *vm, uv_loop_t *loop)
{
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds), 0);
    *site = (struct site){
        .vm = vm,
        .loop = loop,
        .certificate = vm_certificate(vm, ROLE_NODE, 5, vm->tk_public, vm->tk_point, vm->tc_sign),
        .area = mmap(NULL, CONSOLE_AREA_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
                     -1, 0),
        .agent_fd = fds[0],
        .guest_fd = fds[1],
    };
    assert_ptr_not_equal(site->area, MAP_FAILED);
    assert_ok(
        consoles_new(&(struct consoles_config){loop, on_send, on_identity, site}, &site->consoles));
    site_reopen(site);
    site_give_keys(site, SITE_START_GENERATION);
}

void site_close(struct site *site)
{
    console_free(site->console);
    consoles_free(site->consoles);
    (void)close(site->agent_fd);
    (void)close(site->guest_fd);
    (void)munmap(site->area, CONSOLE_AREA_SIZE);
    bytes_free(&site->certificate);
}

void guest_write(struct site *site, struct view bytes)
{
    for (size_t at = 0; at < bytes.size; at += PIECE_SIZE) {
        const size_t size = bytes.size - at < PIECE_SIZE ? bytes.size - at : PIECE_SIZE;

        assert_int_equal(write(site->guest_fd, bytes.data + at, size), size);
        /* The second read is for what goes round the ring's end. */
        (void)uv_run(site->loop, UV_RUN_NOWAIT);
        (void)uv_run(site->loop, UV_RUN_NOWAIT);
    }
}

void guest_say(struct site *site, const char *text)
{
    guest_write(site, view_string(text));
}

/* --- an owner --- */

void reader_send(struct reader_end *reader, struct console_frame frame)
{
    OWN(bytes) struct bytes payload = {0};

    frame.channel = reader->tunnel.channel;
    assert_ok(console_frame_pack(&frame, &payload));
    consoles_take(reader->site->consoles, bytes_view(&payload));
}

static enum status send_to_site(void *argument, const struct console_frame *frame)
{
    struct reader_end *reader = argument;

    if (frame->kind == CONSOLE_CREDIT && reader->gives_no_credit) {
        return STATUS_BUSY;
    }
    if (frame->kind == CONSOLE_DATA) {
        bytes_free(&reader->last_sent);
        assert_ok(bytes_copy(frame->data, &reader->last_sent));
    }
    reader_send(reader, *frame);
    return STATUS_OK;
}

static enum status verify_agent(void *argument, const struct view *chain, size_t count,
                                struct refusal *ret_refusal)
{
    const struct vm_fixture *vm = argument;

    return console_agent_check(chain, count, public_key_spki(vm->tc_public), &vm->scope,
                               ret_refusal);
}

void reader_dial(struct reader_end *reader, struct site *site)
{
    OWN(tls_context) struct tls_context *context = NULL;
    size_t place = 0;

    reader_hang_up(reader);
    if (reader->text.size_max == 0) {
        reader->inbox = reader->wire = reader->text = writer_new(WRITER_SIZE_MAX);
    }
    while (site->readers[place]) {
        place++;
        assert_true(place < SITE_READER_MAX);
    }
    site->readers[place] = reader;
    reader->site = site;
    assert_ok(console_tls_of_owner(reader->identity ? reader->identity : site->vm->cust_sign,
                                   time_wall_s(), &context));
    assert_ok(console_tunnel_open(&reader->tunnel, ++site->last_channel, TLS_CLIENT, context,
                                  verify_agent, site->vm));
    reader_send(reader, (struct console_frame){.kind = CONSOLE_OPEN,
                                               .vm = site->vm->vm,
                                               .start_generation = reader->start_generation
                                                                       ? reader->start_generation
                                                                       : SITE_START_GENERATION});
    assert_ok(console_tunnel_flush(&reader->tunnel, send_to_site, reader));
}

static enum status begin(struct reader_end *reader)
{
    const struct vm_fixture *vm = reader->site->vm;
    OWN(secret) struct secret key = {0};
    struct digest exporter;

    TRY(console_key_derive(reader->vm_key.size ? reader->vm_key : VIEW_OF_ARRAY(vm->key), &vm->vm,
                           &key));
    TRY(console_tunnel_exporter(&reader->tunnel, &exporter));
    console_client_begin(&reader->client, secret_view(&key), &exporter);
    reader->has_begun = true;
    return STATUS_OK;
}

static enum status take_frame(struct reader_end *reader, const struct console_frame *frame)
{
    struct console_message message;
    struct console_step step;
    enum status status;

    TRY(console_tunnel_take(&reader->tunnel, frame));
    if (!reader->has_begun && tls_is_open(reader->tunnel.tls)) {
        TRY(begin(reader));
    }
    while ((status = console_tunnel_next(&reader->tunnel, &message)) == STATUS_OK) {
        TRY(console_client_take(&reader->client, &message, &step));
        if (step.has_answer) {
            TRY(console_tunnel_write(&reader->tunnel, &step.answer));
        } else if (step.before == CONSOLE_OVERWRITTEN) {
            writer_format(&reader->text, "<overwritten %" PRIu64 ">", step.missed);
        } else if (step.before != CONSOLE_SEAMLESS) {
            writer_view(&reader->text,
                        view_string(step.before == CONSOLE_GAP ? "<gap>" : "<anew>"));
        }
        writer_view(&reader->text, step.output);
    }
    return status == STATUS_NOT_READY ? STATUS_OK : status;
}

void reader_exchange(struct reader_end *reader)
{
    do {
        OWN(writer) struct writer inbox = reader->inbox;
        struct reader frames = reader_of((struct view){inbox.data, inbox.size});

        reader->inbox = writer_new(WRITER_SIZE_MAX);
        while (frames.left > 0) {
            OWN(bytes) struct bytes storage = {0};
            struct console_frame frame;

            assert_ok(console_frame_parse(reader_sized32(&frames, SIZE_MAX), &frame, &storage));
            if (frame.kind == CONSOLE_CLOSE) {
                reader->is_closed = true;
                reader->reason = frame.reason;
            } else if (reader->status == STATUS_OK) {
                reader->status = take_frame(reader, &frame);
            }
        }
        (void)!console_tunnel_flush(&reader->tunnel, send_to_site, reader);
    } while (reader->inbox.size > 0);
}

void reader_await(struct reader_end *reader, size_t size)
{
    const uint64_t until_ms = time_boot_ms() + WAIT_MS;

    for (reader_exchange(reader); reader->text.size < size; reader_exchange(reader)) {
        assert_ok(reader->status);
        assert_false(reader->is_closed);
        assert_true(time_boot_ms() < until_ms);
        loop_for(reader->site->loop, 1);
    }
}

void reader_expect(struct reader_end *reader, const char *text)
{
    reader_await(reader, strlen(text));
    writer_u8(&reader->text, 0);
    assert_string_equal((const char *)reader->text.data, text);
    reader->text.size = 0;
}

void reader_write(struct reader_end *reader, const struct console_message *message)
{
    assert_ok(console_tunnel_write(&reader->tunnel, message));
    reader_exchange(reader);
}

void reader_hang_up(struct reader_end *reader)
{
    if (!reader->site) {
        return;
    }
    reader_send(reader, (struct console_frame){.kind = CONSOLE_CLOSE});
    for (size_t i = 0; i < SITE_READER_MAX; i++) {
        if (reader->site->readers[i] == reader) {
            reader->site->readers[i] = NULL;
        }
    }
    (void)console_client_detach(&reader->client);
    console_tunnel_free(&reader->tunnel);
    reader->site = NULL;
    reader->inbox.size = 0;
    reader->has_begun = reader->is_closed = false;
}

void reader_free(struct reader_end *reader)
{
    reader_hang_up(reader);
    writer_free(&reader->inbox);
    writer_free(&reader->wire);
    writer_free(&reader->text);
    bytes_free(&reader->last_sent);
}
