#include "tcd/admin/admin_slices.h"

#include "lib/base/table.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

/* libuv would run a timer of 0 ms again without polling. */
enum { PAUSE_MS = 1 };

struct sliced_call {
    uintptr_t session; /* key */
    struct admin_call *call;
    admin_slice slice;
    max_align_t progress[];
};

struct admin_slices {
    struct table calls;
    struct timer *timer;
};

static struct sliced_call *first_remove(struct admin_slices *slices)
{
    const struct sliced_call *first = table_first(&slices->calls);

    return table_remove(&slices->calls, &first->session);
}

static void on_turn(void *argument)
{
    struct admin_slices *slices = argument;
    struct sliced_call *sliced = first_remove(slices);

    if (!sliced->call->session->open) {
        admin_end(sliced->call);
    } else if (!sliced->slice(sliced->call, sliced->progress)) {
        table_insert(&slices->calls, TAKE(sliced));
    }
    free(sliced);
    if (slices->calls.count > 0) {
        timer_start(slices->timer, PAUSE_MS);
    }
}

enum status admin_slices_new(struct uv_loop_s *loop, struct admin_slices **ret_slices)
{
    struct admin_slices *slices = calloc(1, sizeof *slices);

    if (!slices || timer_new(loop, on_turn, slices, &slices->timer) != STATUS_OK) {
        free(slices);
        return STATUS_NO_MEMORY;
    }
    TABLE_INIT(&slices->calls, struct sliced_call, session);
    *ret_slices = slices;
    return STATUS_OK;
}

void admin_slices_free(struct admin_slices *slices)
{
    if (!slices) {
        return;
    }
    while (slices->calls.count > 0) {
        struct sliced_call *sliced = first_remove(slices);

        admin_end(sliced->call);
        free(sliced);
    }
    table_free(&slices->calls);
    timer_free(slices->timer);
    free(slices);
}

void admin_slices_run(struct admin_call *call, admin_slice slice, void *progress, size_t size)
{
    struct admin_slices *slices = call->session->admin->slices;
    const uintptr_t session = (uintptr_t)call->session;
    struct sliced_call *sliced;

    if (slice(call, progress)) {
        return;
    }
    sliced = table_find(&slices->calls, &session) ? NULL : malloc(sizeof *sliced + size);
    if (!sliced) {
        admin_fail(call, STATUS_BUSY);
        return;
    }
    *sliced = (struct sliced_call){session, call, slice};
    memcpy(sliced->progress, progress, size);
    table_insert(&slices->calls, sliced);
    if (!timer_is_running(slices->timer)) {
        timer_start(slices->timer, PAUSE_MS);
    }
}
