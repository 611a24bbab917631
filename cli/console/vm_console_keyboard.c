#include "cli/console/vm_console_keyboard.h"

#include "lib/transport/timer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

enum {
    KEY_LEAVE = 0x1d,       /* ^] */
    HELD_SIZE = 256 * 1024, /* bytes; room for what is pasted */
    READ_SIZE = 4096,
};

struct keyboard {
    struct console_stream *stream;
    struct timer *quiet;
    uv_poll_t poll;
    bool has_poll; /* a file has none: it is always ready */
    bool is_terminal, has_ended;
    size_t held_size;
    uint8_t held[HELD_SIZE];
};

static void read_some(struct keyboard *keyboard)
{
    uint8_t input[READ_SIZE];
    const ssize_t count = read(STDIN_FILENO, input, sizeof input);

    if (count <= 0) {
        keyboard->has_ended = count == 0 || (errno != EINTR && errno != EAGAIN);
    } else if (keyboard->is_terminal && memchr(input, KEY_LEAVE, (size_t)count)) {
        keyboard->has_ended = true;
    } else if ((size_t)count <= HELD_SIZE - keyboard->held_size) {
        /* Only a terminal is read without room, so that ^] is always seen. */
        memcpy(keyboard->held + keyboard->held_size, input, (size_t)count);
        keyboard->held_size += (size_t)count;
    }
}

static bool wants_input(const struct keyboard *keyboard)
{
    return !keyboard->has_ended && (keyboard->is_terminal || keyboard->held_size < READ_SIZE);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct keyboard *keyboard = poll->data;

    (void)events;
    read_some(keyboard);
    keyboard->has_ended |= status < 0;
    keyboard_go_on(keyboard);
}

static void on_quiet(void *argument)
{
    const struct keyboard *keyboard = argument;

    console_stream_stop(keyboard->stream, EXIT_DONE);
}

void keyboard_go_on(struct keyboard *keyboard)
{
    size_t size = console_stream_room(keyboard->stream);

    while (!keyboard->has_poll && wants_input(keyboard)) {
        read_some(keyboard);
    }
    size = size < keyboard->held_size ? size : keyboard->held_size;
    if (size > 0) {
        console_stream_type(keyboard->stream, (struct view){keyboard->held, size});
        keyboard->held_size -= size;
        memmove(keyboard->held, keyboard->held + size, keyboard->held_size);
    }
    if (keyboard->has_poll && !wants_input(keyboard)) {
        (void)uv_poll_stop(&keyboard->poll);
    } else if (keyboard->has_poll && !uv_is_active((uv_handle_t *)&keyboard->poll)) {
        (void)uv_poll_start(&keyboard->poll, UV_READABLE, on_readable);
    }
    if (keyboard->is_terminal && keyboard->has_ended) {
        console_stream_stop(keyboard->stream, EXIT_DONE);
    } else if (keyboard->has_ended && keyboard->held_size == 0 &&
               console_stream_room(keyboard->stream) == CONSOLE_INPUT_SIZE_MAX) {
        timer_start(keyboard->quiet, KEYBOARD_QUIET_MS);
    } else {
        timer_stop(keyboard->quiet);
    }
}

bool keyboard_has_unsent(const struct keyboard *keyboard)
{
    return keyboard->held_size > 0;
}

struct keyboard *keyboard_open(struct uv_loop_s *loop, struct console_stream *stream)
{
    struct keyboard *keyboard = calloc(1, sizeof *keyboard);
    const int flags = fcntl(STDIN_FILENO, F_GETFL);

    if (!keyboard || timer_new(loop, on_quiet, keyboard, &keyboard->quiet) != STATUS_OK) {
        free(keyboard);
        return NULL;
    }
    keyboard->stream = stream;
    keyboard->is_terminal = isatty(STDIN_FILENO);
    keyboard->has_poll = uv_poll_init(loop, &keyboard->poll, STDIN_FILENO) == 0;
    keyboard->poll.data = keyboard;
    /* libuv has made it non-blocking, also for the shell that shares it. */
    (void)fcntl(STDIN_FILENO, F_SETFL, flags);
    keyboard_go_on(keyboard);
    return keyboard;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void keyboard_close(struct keyboard *keyboard)
{
    timer_free(keyboard->quiet);
    secret_wipe(keyboard->held, sizeof keyboard->held);
    if (keyboard->has_poll) {
        uv_close((uv_handle_t *)&keyboard->poll, on_closed);
    } else {
        free(keyboard);
    }
}
