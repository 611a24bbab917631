#include "appliance/init/panel.h"

#include "lib/base/log.h"

#include <fcntl.h>
#include <linux/input.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

enum {
    SOURCE_COUNT_MAX = 12,
    CONSOLE_COUNT = 3,
    BUTTON_COUNT_MAX = 8,
    CALLER_FD_COUNT_MAX = 4,
    LINE_SIZE_MAX = 2048,
    WATCHDOG_S = 120,
    WAIT_MS = 1000,
};

struct log_source {
    const char *program;
    int pipe[2];
    size_t size;
    uint8_t line[LINE_SIZE_MAX];
};

struct log_console {
    int fd;
    uint64_t position;
};

struct panel {
    struct log_source sources[SOURCE_COUNT_MAX];
    struct log_console consoles[CONSOLE_COUNT];
    int buttons[BUTTON_COUNT_MAX], watchdog;
    size_t source_count, button_count;
    bool was_button_pressed;
    struct log_ring ring;
};

uint64_t uptime_s(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec;
}

static int terminal_open(const char *path)
{
    const struct termios output_only = {
        .c_iflag = IGNBRK, .c_oflag = OPOST | ONLCR, .c_cflag = B115200 | CS8 | CLOCAL};
    const int fd = open(path, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);

    (void)tcsetattr(fd, TCSANOW, &output_only);
    return fd;
}

struct panel *panel_open(void)
{
    /* A BMC's serial console is often the second port. */
    static const char *const paths[CONSOLE_COUNT] = {"/dev/ttyS0", "/dev/ttyS1", "/dev/tty1"};
    struct panel *panel = calloc(1, sizeof *panel);

    if (!panel || dup2(panel_output(panel, "init"), STDERR_FILENO) < 0) {
        free(panel);
        return NULL;
    }
    panel->watchdog = -1;
    for (size_t i = 0; i < CONSOLE_COUNT; i++) {
        panel->consoles[i].fd = terminal_open(paths[i]);
    }
    return panel;
}

void panel_attach(struct panel *panel)
{
    int timeout_s = WATCHDOG_S;

    panel->watchdog = open("/dev/watchdog", O_WRONLY | O_CLOEXEC);
    if (panel->watchdog < 0) {
        log_event(LOG_NOTICE, "no-watchdog", "text=\"this host is not reset if it hangs\"");
    } else {
        (void)ioctl(panel->watchdog, WDIOC_SETTIMEOUT, &timeout_s);
    }
    for (unsigned i = 0; i < BUTTON_COUNT_MAX; i++) {
        char path[32];

        (void)snprintf(path, sizeof path, "/dev/input/event%u", i);
        panel->buttons[panel->button_count] = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        panel->button_count += panel->buttons[panel->button_count] >= 0;
    }
}

int panel_output(struct panel *panel, const char *program)
{
    struct log_source *source = panel->sources;

    for (; source < panel->sources + panel->source_count; source++) {
        if (strcmp(source->program, program) == 0) {
            return source->pipe[1];
        }
    }
    if (panel->source_count == SOURCE_COUNT_MAX || pipe2(source->pipe, O_CLOEXEC) != 0) {
        return -1;
    }
    source->program = program;
    panel->source_count++;
    return source->pipe[1];
}

static void source_read(struct log_source *source, struct log_ring *ring)
{
    uint8_t data[1 << 14];
    const ssize_t size = read(source->pipe[0], data, sizeof data);

    for (ssize_t i = 0; i < size; i++) {
        if (data[i] != '\n' && source->size < sizeof source->line) {
            source->line[source->size++] = data[i];
        } else if (data[i] == '\n' && source->size > 0) {
            log_ring_add(ring, source->program, (struct view){source->line, TAKE(source->size)});
        }
    }
}

/* What a slow console does not accept now is written at a later call. */
static void terminal_write(struct log_console *console, const struct log_ring *ring)
{
    const struct view text = log_ring_peek(ring, &console->position);
    const ssize_t written = text.size ? write(console->fd, text.data, text.size) : 0;

    console->position += written > 0 ? (size_t)written : 0;
}

static bool button_read(int fd)
{
    struct input_event event;

    while (read(fd, &event, sizeof event) == sizeof event) {
        if (event.type == EV_KEY && event.code == KEY_POWER) {
            return true;
        }
    }
    return false;
}

void panel_wait(struct panel *panel, struct pollfd *fds, size_t count)
{
    struct pollfd all[CALLER_FD_COUNT_MAX + SOURCE_COUNT_MAX] = {0};

    ASSERT(count <= CALLER_FD_COUNT_MAX);
    for (size_t i = 0; i < count; i++) {
        all[i] = (struct pollfd){fds[i].fd, fds[i].events, 0};
    }
    for (size_t i = 0; i < panel->source_count; i++) {
        all[count + i] = (struct pollfd){panel->sources[i].pipe[0], POLLIN, 0};
    }
    (void)poll(all, count + panel->source_count, WAIT_MS);
    for (size_t i = 0; i < count; i++) {
        fds[i].revents = all[i].revents;
    }
    for (size_t i = 0; i < panel->source_count; i++) {
        if (all[count + i].revents) {
            source_read(&panel->sources[i], &panel->ring);
        }
    }
    for (size_t i = 0; i < CONSOLE_COUNT; i++) {
        terminal_write(&panel->consoles[i], &panel->ring);
    }
    for (size_t i = 0; i < panel->button_count; i++) {
        panel->was_button_pressed |= button_read(panel->buttons[i]);
    }
    if (panel->watchdog >= 0) {
        (void)ioctl(panel->watchdog, WDIOC_KEEPALIVE, 0);
    }
}

void panel_pause(struct panel *panel, unsigned seconds)
{
    const uint64_t end_s = uptime_s() + seconds;

    do {
        panel_wait(panel, NULL, 0);
    } while (uptime_s() < end_s);
}

const struct log_ring *panel_log(const struct panel *panel)
{
    return &panel->ring;
}

bool panel_was_button_pressed(const struct panel *panel)
{
    return panel->was_button_pressed;
}
