#include "nodeagent/launcher/fence.h"

#include "lib/base/arithmetic.h"

void fence_start(struct fence *fence, const struct digest *vm, uint64_t generation,
                 uint64_t prepare_until_ms, uint64_t fence_ms)
{
    *fence = (struct fence){
        .record = {.vm = *vm, .generation = generation},
        .state = GUEST_PREPARING,
        .fence_ms = fence_ms,
        .prepare_until_ms = prepare_until_ms,
    };
}

/* After its time was set anew. */
static enum fence_signal fence_go_on(struct fence *fence, uint64_t now_ms)
{
    if (fence->record.deadline_ms <= now_ms) {
        return fence_tick(fence, now_ms);
    }
    fence->state = GUEST_RUNNING;
    /* Also where it was not stopped by us: SIGCONT does no harm. */
    return FENCE_CONTINUE;
}

enum fence_signal fence_grant(struct fence *fence, const struct run_grant *grant,
                              const struct lease_mark *lease, uint64_t now_ms)
{
    if (fence->state == GUEST_KILLED) {
        return FENCE_NO_SIGNAL;
    }
    grant_take(&fence->record, grant, lease);
    return fence_go_on(fence, now_ms);
}

enum fence_signal fence_renew(struct fence *fence, const struct lease_mark *lease, uint64_t now_ms)
{
    grant_renew(&fence->record, lease);
    switch (fence->state) {
    case GUEST_RUNNING:
    case GUEST_STOPPED:
        return fence_go_on(fence, now_ms);
    case GUEST_PREPARING:
    case GUEST_SETTLING:
    case GUEST_FROZEN:
    case GUEST_KILLED:
    case GUEST_STATE_COUNT:
        break;
    }
    return FENCE_NO_SIGNAL;
}

enum status fence_settle(struct fence *fence)
{
    if (fence->state != GUEST_RUNNING) {
        return STATUS_CONFLICT;
    }
    fence->record.is_used_up = true;
    fence->state = GUEST_SETTLING;
    return STATUS_OK;
}

enum status fence_prolong(struct fence *fence, uint64_t prepare_until_ms)
{
    if (fence->state != GUEST_PREPARING) {
        return STATUS_CONFLICT;
    }
    fence->prepare_until_ms = prepare_until_ms;
    return STATUS_OK;
}

enum status fence_freeze(struct fence *fence, enum fence_signal *ret_signal)
{
    *ret_signal = FENCE_NO_SIGNAL;
    switch (fence->state) {
    case GUEST_FROZEN:
        return STATUS_OK;
    case GUEST_RUNNING:
    case GUEST_SETTLING:
        fence->record.is_used_up = true;
        break;
    case GUEST_PREPARING:
        /* Never had a grant: the one of its own generation may still come. */
        break;
    case GUEST_STOPPED:
    case GUEST_KILLED:
    case GUEST_STATE_COUNT:
        return STATUS_CONFLICT;
    }
    fence->state = GUEST_FROZEN;
    *ret_signal = FENCE_STOP;
    return STATUS_OK;
}

enum status fence_keep_disk(struct fence *fence, const struct lease_mark *lease)
{
    if (!fence->record.has_run || (fence->state != GUEST_FROZEN && fence->state != GUEST_STOPPED)) {
        return STATUS_CONFLICT;
    }
    fence->state = GUEST_FROZEN;
    fence->record.is_used_up = true;
    fence->record.registration = lease->registration;
    grant_renew(&fence->record, lease);
    return STATUS_OK;
}

enum fence_signal fence_resumed(struct fence *fence)
{
    switch (fence->state) {
    case GUEST_PREPARING:
    case GUEST_SETTLING:
        fence->state = GUEST_FROZEN;
        return FENCE_STOP;
    case GUEST_RUNNING:
    case GUEST_FROZEN:
    case GUEST_STOPPED:
    case GUEST_KILLED:
    case GUEST_STATE_COUNT:
        break;
    }
    return FENCE_NO_SIGNAL;
}

enum fence_signal fence_destroy(struct fence *fence)
{
    fence->state = GUEST_KILLED;
    return FENCE_KILL;
}

uint64_t fence_next_ms(const struct fence *fence)
{
    switch (fence->state) {
    case GUEST_PREPARING:
        return fence->prepare_until_ms;
    case GUEST_RUNNING:
    case GUEST_SETTLING:
        return fence->record.deadline_ms;
    case GUEST_STOPPED:
        return fence->kill_at_ms;
    case GUEST_FROZEN:
    case GUEST_KILLED:
    case GUEST_STATE_COUNT:
        break;
    }
    return UINT64_MAX;
}

enum fence_signal fence_tick(struct fence *fence, uint64_t now_ms)
{
    if (now_ms < fence_next_ms(fence)) {
        return FENCE_NO_SIGNAL;
    }
    switch (fence->state) {
    case GUEST_PREPARING:
        /* Nothing is lost: it never ran here. */
        fence->state = GUEST_KILLED;
        return FENCE_KILL;
    case GUEST_RUNNING:
        /* Counted from the deadline, not from now: whoever starts it elsewhere counts so. */
        fence->kill_at_ms = fence->record.action == ON_LOST_LEASE_STOP
                                ? add_saturating(fence->record.deadline_ms, fence->fence_ms)
                                : UINT64_MAX;
        fence->state = GUEST_STOPPED;
        if (now_ms >= fence->kill_at_ms) {
            fence->state = GUEST_KILLED;
            return FENCE_KILL;
        }
        return FENCE_STOP;
    case GUEST_SETTLING:
        /* It may be the only copy: it waits for the coordinator's word, however long. */
        fence->state = GUEST_FROZEN;
        return FENCE_STOP;
    case GUEST_STOPPED:
        if (fence->kill_at_ms == UINT64_MAX) {
            return FENCE_NO_SIGNAL;
        }
        fence->state = GUEST_KILLED;
        return FENCE_KILL;
    case GUEST_FROZEN:
    case GUEST_KILLED:
    case GUEST_STATE_COUNT:
        break;
    }
    return FENCE_NO_SIGNAL;
}

enum fence_signal fence_tick_disk(const struct fence *fence, struct disk_fence *disk,
                                  uint64_t now_ms, uint64_t *ret_next_ms)
{
    const bool is_killed = fence->state == GUEST_KILLED, was_stopped = disk->is_stopped;
    uint64_t until_ms = fence->record.deadline_ms;

    if (!fence->record.has_run) {
        until_ms = is_killed ? fence->prepare_until_ms : UINT64_MAX;
    }
    if (disk->kill_at_ms != 0 && disk->kill_at_ms < until_ms) {
        until_ms = disk->kill_at_ms;
    }
    disk->is_stopped = now_ms >= until_ms || (was_stopped && is_killed);
    *ret_next_ms = disk->is_stopped ? UINT64_MAX : until_ms;
    if (disk->is_stopped && disk->kill_at_ms != 0) {
        return FENCE_KILL;
    }
    if (disk->is_stopped == was_stopped) {
        return FENCE_NO_SIGNAL;
    }
    return disk->is_stopped ? FENCE_STOP : FENCE_CONTINUE;
}
