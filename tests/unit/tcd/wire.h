/*
 * Real connections for tests of sessions, over a unix socket on one loop. The test gives the near
 * end of a wire to a session, and reads at the far end what the session sends.
 */
#ifndef TCCP_TESTS_UNIT_TCD_WIRE_H
#define TCCP_TESTS_UNIT_TCD_WIRE_H

#include "tests/support/base/test.h"
#include "tests/support/transport/loop.h"

#include "lib/transport/connection_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { WIRE_COUNT_MAX = 32, WIRE_WAIT_MS = 60000 };

struct wire {
    struct wires *wires;
    struct connection *near; /* held until wires_close() */
    bool is_accepted, is_closed, is_drained;
};

struct wires {
    uv_loop_t loop;
    struct listener *listener;
    char directory[32], address[64];
    void (*on_frame)(struct view frame); /* at a far end */
    size_t count;
    struct wire wires[WIRE_COUNT_MAX];
};

/* No message of the protocols looks like this. */
#define WIRE_MARK view_string("the end of what was sent")

static inline void wire_accepted(struct connection *connection, void *argument,
                                 UNUSED const struct connection_peer *peer)
{
    struct wires *wires = argument;
    struct wire *wire = &wires->wires[wires->count - 1];

    wire->near = connection_hold(connection);
    wire->is_accepted = true;
    connection_disown(connection);
}

static inline void wire_opened(UNUSED struct connection *connection, UNUSED void *argument,
                               UNUSED const struct connection_peer *peer)
{
}

static inline void wire_received(UNUSED struct connection *connection, void *argument,
                                 struct view frame)
{
    struct wire *wire = argument;

    if (view_equal(frame, WIRE_MARK)) {
        wire->is_drained = true;
    } else {
        wire->wires->on_frame(frame);
    }
}

static inline void wire_closed(UNUSED struct connection *connection, void *argument,
                               UNUSED enum status reason, UNUSED const char *detail)
{
    struct wire *wire = argument;

    wire->is_closed = wire->is_drained = true;
}

static inline void wires_open(struct wires *wires, void (*on_frame)(struct view frame))
{
    *wires = (struct wires){.directory = "/tmp/tccp-wire-XXXXXX", .on_frame = on_frame};
    assert_int_equal(uv_loop_init(&wires->loop), 0);
    assert_non_null(mkdtemp(wires->directory));
    (void)snprintf(wires->address, sizeof wires->address, "unix:%s/socket", wires->directory);
    assert_ok(listener_open(
        &(struct listener_config){
            .loop = &wires->loop,
            .address = wires->address,
            .callbacks = {.on_open = wire_accepted,
                          .on_frame = wire_received,
                          .on_close = wire_closed},
            .argument = wires,
        },
        &wires->listener, NULL));
}

static inline struct wire *wire_new(struct wires *wires)
{
    struct connection *far;
    struct wire *wire;

    assert_true(wires->count < WIRE_COUNT_MAX);
    wire = &wires->wires[wires->count++];
    wire->wires = wires;
    assert_ok(connection_dial(
        &(struct dial_config){
            .loop = &wires->loop,
            .address = wires->address,
            .callbacks = {.on_open = wire_opened,
                          .on_frame = wire_received,
                          .on_close = wire_closed},
            .argument = wire,
        },
        &far));
    assert_true(loop_until(&wires->loop, &wire->is_accepted, WIRE_WAIT_MS));
    return wire;
}

/* Turns the loop until the far end has read all that was sent, and has seen a close. */
static inline void wire_drain(struct wire *wire)
{
    wire->is_drained = wire->is_closed;
    (void)!connection_send(wire->near, WIRE_MARK);
    assert_true(loop_until(&wire->wires->loop, &wire->is_drained, WIRE_WAIT_MS));
}

/* Fails the test if a handle is left on the loop. */
static inline void wires_close(struct wires *wires)
{
    for (size_t i = 0; i < wires->count; i++) {
        connection_close(wires->wires[i].near);
        wire_drain(&wires->wires[i]);
        connection_release(wires->wires[i].near);
    }
    listener_close(wires->listener, NULL, NULL);
    assert_true(loop_finish(&wires->loop));
    (void)unlink(wires->address + strlen("unix:"));
    assert_int_equal(rmdir(wires->directory), 0);
}

#endif
