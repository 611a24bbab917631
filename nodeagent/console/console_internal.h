/* Shared by console.c (serial line and log) and console_channel.c (the owners). */
#ifndef TCCP_NODEAGENT_CONSOLE_INTERNAL_H
#define TCCP_NODEAGENT_CONSOLE_INTERNAL_H

#include "lib/base/table.h"
#include "lib/protocol/console/console_log.h"
#include "lib/transport/timer.h"
#include "nodeagent/console/console.h"

#include <uv.h>

struct console_area;
struct console_channel;

struct consoles {
    struct consoles_config config;
    struct console *first; /* the newest */
    struct table channels; /* struct console_channel */
    struct tls_context *tls;
    uint64_t tls_registration; /* whose certificate it shows */
    struct timer *retry;       /* runs while the node's connection is busy */
};

struct console {
    struct consoles *consoles;
    struct console *next;
    struct digest vm;
    struct console_area *area;
    struct console_log *log; /* in the area */

    int fd;
    uv_poll_t poll;
    int events;      /* that are polled for */
    bool is_hung_up; /* nothing more comes from the socket */
    bool has_ended, is_frozen;
    struct timer *patience; /* runs while the guest is left unread */

    /* See show(). */
    struct timer *pace;
    uint64_t slice_ms;
    unsigned slice_count;

    struct secret key; /* empty: no order came yet */
    uint64_t start_generation;
    struct digest owners[OWNER_COUNT_MAX]; /* key ids */
    size_t owner_count;
    struct console_channel *channels;
    console_on_query on_query; /* may be NULL */
    void *query_argument;
};

/* --- console.c --- */

/* Gives QEMU as much of this as it takes now, and returns how much. Where that is not all,
 * console_channels_serve() follows when it takes more. */
size_t console_type(struct console *console, struct view input);

/* --- console_channel.c --- */

/* Passes on what waits, in both directions. */
void console_channels_serve(struct console *console);
void console_channels_close(struct console *console);

#endif
