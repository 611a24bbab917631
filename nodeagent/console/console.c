#include "nodeagent/console/console.h"

#include "nodeagent/console/console_handover.h"
#include "nodeagent/console/console_internal.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/protocol/console/console_session.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    READ_SIZE_MAX = 64 * 1024,
    DRAIN_READS_MAX = 64, /* more than a socket holds; a guest that goes on writing is no reason */
    SLICE_MS = 5,
    SLICE_SHOW_MAX = 4,
};

/* Outlives agents: its layout stays. */
struct console_area {
    struct console_log log;
    /* The read that is under way: see read_once(). */
    uint64_t read_offset;
    struct mmsghdr read;
};
_Static_assert(sizeof(struct console_area) <= CONSOLE_AREA_SIZE, "the area holds it");

/* --- the serial line --- */

static void on_ready(uv_poll_t *poll, int status, int events);

static void watch(struct console *console, int events)
{
    events = console->is_hung_up ? 0 : events;
    if (events != console->events) {
        console->events = events;
        (void)uv_poll_start(&console->poll, events, on_ready);
    }
}

static void read_commit(struct console_area *area)
{
    if (area->read.msg_len > 0) {
        area->log.end = area->read_offset + area->read.msg_len;
        atomic_signal_fence(memory_order_seq_cst);
        area->read.msg_len = 0;
        atomic_signal_fence(memory_order_seq_cst);
    }
}

/*
 * recvmmsg(2) stores its count in memory, not in a register: so the kernel takes the bytes from the
 * socket, puts them into the ring and notes how many in one call. Wherever this agent is killed,
 * the next one finds all three done or none. False: there is nothing now.
 */
static bool read_once(struct console *console)
{
    struct console_area *area = console->area;
    struct iovec room;
    int count;

    if (console->is_hung_up) {
        return false;
    }
    room.iov_base = console_log_room(&area->log, &room.iov_len);
    room.iov_len = room.iov_len < READ_SIZE_MAX ? room.iov_len : READ_SIZE_MAX;
    area->read_offset = area->log.end;
    area->read.msg_hdr = (struct msghdr){.msg_iov = &room, .msg_iovlen = 1};
    /* A reset is told once, before what QEMU wrote last. */
    do {
        count = recvmmsg(console->fd, &area->read, 1, MSG_DONTWAIT, NULL);
    } while (count < 0 && (errno == EINTR || errno == ECONNRESET));
    area->read.msg_hdr = (struct msghdr){0};
    if (count == 1 && area->read.msg_len > 0) {
        read_commit(area);
        return true;
    }
    console->is_hung_up = count >= 0 || errno != EAGAIN;
    watch(console, console->events);
    return false;
}

static void on_pace(void *argument)
{
    console_channels_serve(argument);
}

/* QEMU writes byte by byte. An echo goes out at once; a guest that keeps writing gets a few frames
 * in each slice of time, not one for each byte. */
static void show(struct console *console)
{
    const uint64_t now_ms = uv_now(console->consoles->config.loop);

    if (!console->channels) {
        return;
    }
    if (now_ms - console->slice_ms >= SLICE_MS) {
        console->slice_ms = now_ms;
        console->slice_count = 0;
    }
    if (++console->slice_count <= SLICE_SHOW_MAX) {
        console_channels_serve(console);
    } else if (!timer_is_running(console->pace)) {
        timer_start(console->pace, console->slice_ms + SLICE_MS - now_ms);
    }
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct console *console = poll->data;

    if (status < 0) {
        /* libuv polls no more, and a read says why. */
        console->events = 0;
        events = UV_READABLE | UV_WRITABLE;
    }
    if (!(events & UV_READABLE)) {
        watch(console, console->events & ~UV_WRITABLE);
    } else if (console->log->awaited != 0) {
        watch(console, 0);
        if (!timer_is_running(console->patience)) {
            timer_start(console->patience, CONSOLE_HANDOVER_PATIENCE_MS);
        }
    } else {
        watch(console, (console->events & ~events) | UV_READABLE);
        if (read_once(console)) {
            show(console);
        }
    }
    if (events & UV_WRITABLE) {
        console_channels_serve(console);
    }
}

size_t console_type(struct console *console, struct view input)
{
    const ssize_t count = send(console->fd, input.data, input.size, MSG_DONTWAIT | MSG_NOSIGNAL);

    if (count < 0 ? errno == EAGAIN || errno == EINTR : (size_t)count < input.size) {
        watch(console, console->events | UV_WRITABLE);
    }
    return count < 0 ? 0 : (size_t)count;
}

const struct console_log *console_drain(struct console *console)
{
    unsigned count = 0;

    while (console->log->awaited == 0 && count < DRAIN_READS_MAX && read_once(console)) {
        count++;
    }
    if (count > 0) {
        show(console);
    }
    return console->log;
}

void console_set_frozen(struct console *console, bool is_frozen)
{
    if (console) {
        console->is_frozen = is_frozen;
        console_channels_serve(console);
    }
}

void console_ended(struct console *console)
{
    if (!console) {
        return;
    }
    console_give_up(console);
    (void)console_drain(console);
    console->has_ended = console->is_hung_up = true;
    watch(console, 0);
    console_channels_serve(console);
}

size_t console_last(struct console *console, uint8_t *ret_bytes, size_t size)
{
    const struct console_log *log;
    size_t copied = 0;

    if (!console) {
        return 0;
    }
    log = console_drain(console);
    size = min_u64(size, log->end - console_log_begin(log));
    while (copied < size) {
        const struct view piece = console_log_view(log, log->end - size + copied, size - copied);

        memcpy(ret_bytes + copied, piece.data, piece.size);
        copied += piece.size;
    }
    return size;
}

/* --- the log of a guest that arrives --- */

static void arrived(struct console *console)
{
    timer_stop(console->patience);
    watch(console, console->events | UV_READABLE);
    console_channels_serve(console);
}

void console_await(struct console *console, uint64_t generation)
{
    console_log_await(console->log, generation);
}

bool console_is_awaiting(const struct console *console)
{
    return console->log->awaited != 0;
}

void console_receive(struct console *console, struct view message)
{
    OWN(bytes) struct bytes storage = {0};
    struct console_message piece;

    if (console_message_parse(message, &piece, &storage) != STATUS_OK ||
        (piece.kind != CONSOLE_PIECE && piece.kind != CONSOLE_LAST_PIECE) ||
        console_log_receive(console->log, piece.position.branch, piece.number,
                            piece.position.offset, piece.data,
                            piece.kind == CONSOLE_LAST_PIECE) != STATUS_OK) {
        console_give_up(console);
    } else if (piece.kind == CONSOLE_LAST_PIECE) {
        arrived(console);
    }
}

void console_give_up(struct console *console)
{
    if (console_is_awaiting(console)) {
        console_log_give_up(console->log);
        arrived(console);
    }
}

static void on_patience(void *argument)
{
    console_give_up(argument);
}

/* --- beginning and end --- */

enum status console_set_key(struct console *console, uint64_t start_generation, struct view key)
{
    OWN(secret) struct secret derived = {0};

    if (!console) {
        return STATUS_OK;
    }
    TRY(console_key_derive(key, &console->vm, &derived));
    secret_free(&console->key);
    console->key = TAKE(derived);
    console->start_generation = start_generation;
    return STATUS_OK;
}

void console_set_owners(struct console *console, const struct owner_table *table)
{
    if (!console) {
        return;
    }
    for (size_t i = 0; i < console->owner_count; i++) {
        if (owner_table_find(table, &console->owners[i]).role != OWNER_ADMIN) {
            console_channels_close(console);
        }
    }
    console->owner_count = 0;
    for (unsigned i = 0; i < table->count; i++) {
        if (table->owners[i].role == OWNER_ADMIN) {
            console->owners[console->owner_count++] = table->owners[i].key_id;
        }
    }
}

static void console_release(struct console *console)
{
    timer_free(console->pace);
    timer_free(console->patience);
    fd_close(&console->fd);
    secret_free(&console->key);
}

enum status console_open(struct consoles *consoles, const struct digest *vm, int serial_fd,
                         void *area, struct console **ret_console)
{
    struct uv_loop_s *loop = consoles->config.loop;
    struct console *console = calloc(1, sizeof *console);

    if (!console) {
        return STATUS_NO_MEMORY;
    }
    console->fd = fcntl(serial_fd, F_DUPFD_CLOEXEC, 0);
    if (console->fd < 0 || timer_new(loop, on_pace, console, &console->pace) != STATUS_OK ||
        timer_new(loop, on_patience, console, &console->patience) != STATUS_OK ||
        uv_poll_init(loop, &console->poll, console->fd) != 0) {
        console_release(console);
        free(console);
        return STATUS_IO;
    }
    console->poll.data = console;
    console->consoles = consoles;
    console->next = consoles->first;
    consoles->first = console;
    console->vm = *vm;
    console->area = area;
    console->log = &console->area->log;
    /* What the agent before this one left unfinished. */
    read_commit(console->area);
    console_log_give_up(console->log);
    watch(console, UV_READABLE);
    *ret_console = console;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void console_free(struct console *console)
{
    struct console **at;

    if (!console) {
        return;
    }
    console_channels_close(console);
    at = &console->consoles->first;
    while (*at != console) {
        at = &(*at)->next;
    }
    *at = console->next;
    uv_close((uv_handle_t *)&console->poll, on_closed);
    console_release(console);
}
