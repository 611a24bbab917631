#include "appliance/host/syslog_sender.h"

#include "lib/base/descriptor.h"
#include "lib/daemon/daemon.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <string.h>

enum {
    IDLE_TICK_MS = 1000,
    /* 1,000 lines a second, in bursts that fit into a server's default receive buffer. */
    BUSY_TICK_MS = 50,
    LINES_PER_TICK = 50,
    RETRY_MS = 5000,
    RESOLVE_AGAIN_MS = 300000,
    COMPLAIN_AGAIN_MS = 600000, /* A complaint is itself a line to send. */
    LINE_SIZE = 4096,
    FACILITY_DAEMON = 3,
};

static void fail(struct syslog_sender *sender, const char *error)
{
    const uint64_t now_ms = time_boot_ms();

    sender->resolve_at_ms = now_ms + RETRY_MS;
    if (now_ms >= sender->complain_at_ms) {
        sender->complain_at_ms = now_ms + COMPLAIN_AGAIN_MS;
        log_event(LOG_WARNING, "syslog-failed", "server=%s error=\"%s\"", sender->server.text,
                  error);
    }
}

/* Uses the first address that has a route. */
static void on_resolved(uv_getaddrinfo_t *request, int error, struct addrinfo *addresses)
{
    struct syslog_sender *sender = request->data;

    sender->is_resolving = false;
    for (const struct addrinfo *at = addresses; at && sender->timer; at = at->ai_next) {
        OWN(fd) int fd = socket(at->ai_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        error = fd >= 0 && connect(fd, at->ai_addr, at->ai_addrlen) == 0 ? 0 : -errno;
        if (error == 0) {
            fd_close(&sender->fd);
            sender->fd = fd_take(&fd);
            break;
        }
    }
    if (error != 0) {
        fail(sender, uv_strerror(error));
    }
    uv_freeaddrinfo(addresses);
}

/* The lookup runs on another thread, so a silent name server does not keep operators out. */
static void resolve(struct syslog_sender *sender)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV};
    const char *text = sender->server.text;
    const bool has_brackets = *text == '[';
    const struct setting_word host =
        setting_word_split(view_string(text + has_brackets), has_brackets ? "]" : ":");

    sender->resolve_at_ms = time_boot_ms() + RESOLVE_AGAIN_MS;
    sender->resolution.data = sender;
    sender->is_resolving = uv_getaddrinfo(sender->loop, &sender->resolution, on_resolved, host.left,
                                          strrchr(text, ':') + 1, &hints) == 0;
}

static void lines_fetch(struct syslog_sender *sender)
{
    const uint64_t expected = sender->position;

    bytes_free(&sender->buffer);
    sender->unsent = host_machine_read_log(sender->machine, &sender->position, &sender->buffer);
    if (expected != 0 && sender->position > expected + sender->unsent.size) {
        log_event(LOG_WARNING, "syslog-dropped", "bytes=%llu",
                  (unsigned long long)(sender->position - sender->unsent.size - expected));
    }
}

/* The whole line is the MSG part of RFC 5424. The header has no time, so the server uses its own
 * clock. A line that the kernel does not accept stays for a later attempt. */
static bool line_send(struct syslog_sender *sender, const char *host_name)
{
    char line[LINE_SIZE] = "", program[33] = "-", level_name[16] = "", message[2 * LINE_SIZE];
    struct reader reader = reader_of(sender->unsent);
    enum log_level level;
    uint8_t byte;

    for (size_t i = 0; i < LINE_SIZE - 1 && reader.left > 0 && (byte = reader_u8(&reader)) != '\n';
         i++) {
        line[i] = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
    }
    /* Our programs write "PROGRAM: TIME LEVEL EVENT FIELDS". Others have no time or level. */
    (void)sscanf(line, "%32[a-z0-9.-]: %*[0-9T:.-]Z %15s", program, level_name);
    if (log_level_of_name(level_name, &level) != STATUS_OK) {
        level = LOG_NOTICE;
    }
    (void)snprintf(message, sizeof message, "<%d>1 - %s %s - - - %s",
                   8 * FACILITY_DAEMON + (int)level, host_name, program, line);
    if (send(sender->fd, message, strlen(message), 0) >= 0) {
        sender->unsent = reader_rest(&reader);
        return true;
    }
    if (errno != EAGAIN) {
        fail(sender, uv_strerror(-errno));
        fd_close(&sender->fd);
    }
    return false;
}

static void on_tick(void *argument)
{
    struct syslog_sender *sender = argument;
    const struct host_settings *settings = &sender->machine->settings;
    const struct setting_word server = host_settings_word(settings, SETTING_SYSLOG_SERVER, 0);
    const struct setting_word name = host_settings_word(settings, SETTING_NAME, 0);
    unsigned count = 0;

    /* A new server gets the log from its oldest line. A lookup of the old one has to end first. */
    if (strcmp(server.text, sender->server.text) != 0) {
        fd_close(&sender->fd);
        sender->unsent.size = sender->position = sender->resolve_at_ms = sender->complain_at_ms = 0;
        sender->server = sender->is_resolving ? sender->server : server;
    }
    if (*server.text && !sender->is_resolving && time_boot_ms() >= sender->resolve_at_ms) {
        resolve(sender);
    }
    if (sender->fd >= 0 && sender->unsent.size == 0) {
        lines_fetch(sender);
    }
    while (sender->unsent.size > 0 && sender->fd >= 0 && count < LINES_PER_TICK &&
           line_send(sender, name.text)) {
        count++;
    }
    timer_start(sender->timer, count == LINES_PER_TICK ? BUSY_TICK_MS : IDLE_TICK_MS);
}

enum status syslog_sender_open(struct syslog_sender *sender, uv_loop_t *loop,
                               const struct host_machine *machine)
{
    *sender = (struct syslog_sender){.machine = machine, .loop = loop, .fd = -1};
    TRY(timer_new(loop, on_tick, sender, &sender->timer));
    timer_start(sender->timer, 0);
    return STATUS_OK;
}

void syslog_sender_close(struct syslog_sender *sender)
{
    timer_free(TAKE(sender->timer));
    fd_close(&sender->fd);
    bytes_free(&sender->buffer);
}
