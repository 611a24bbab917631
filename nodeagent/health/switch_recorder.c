#include "nodeagent/health/switch_recorder.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/switch_record.h"

#include <errno.h>
#include <linux/perf_event.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* A CPU may switch 200,000 times a second before its ring overflows. Without privilege a user may
 * map twice as much for each CPU. */
enum { PAGE_BYTES = 4096, RING_SIZE = 256 * 1024, DRAIN_MS = 20 };

enum recorder_state { RECORDER_EMPTY, RECORDER_ASKING, RECORDER_FAILED, RECORDER_READY };

/* Of one CPU of the host. */
struct ring {
    int fd;
    struct perf_event_mmap_page *control; /* the records follow its page */
};

struct watched_thread {
    uint64_t id;
    struct run_intervals *watch; /* as it was given */
    unsigned cpu;
};

struct taken_switch {
    uint64_t at_ns;
    size_t number; /* it was the number-th to be read */
    enum thread_switch kind;
    struct run_intervals *intervals;
};

struct switch_recorder {
    struct launcher_client *launcher;
    struct timer *timer;
    enum recorder_state state;
    struct ring rings[LAUNCHER_CPUS_MAX];
    unsigned ring_count;
    struct watched_thread *threads; /* by id */
    size_t thread_count;
    struct taken_switch *taken; /* during a drain */
    size_t taken_count, taken_room;
};

/* --- the rings --- */

static void rings_enable(const struct switch_recorder *recorder, bool enables)
{
    /* One that does not record shows in run_intervals_have_gaps(). */
    for (unsigned i = 0; i < recorder->ring_count; i++) {
        (void)ioctl(recorder->rings[i].fd, enables ? PERF_EVENT_IOC_ENABLE : PERF_EVENT_IOC_DISABLE,
                    0);
    }
}

static void rings_close(struct switch_recorder *recorder)
{
    rings_enable(recorder, false);
    for (unsigned i = 0; i < recorder->ring_count; i++) {
        (void)munmap(recorder->rings[i].control, PAGE_BYTES + RING_SIZE);
        (void)close(recorder->rings[i].fd);
    }
    recorder->ring_count = 0;
}

/* Takes `fd`. */
static enum status ring_add(struct switch_recorder *recorder, int fd)
{
    void *map = recorder->ring_count < LAUNCHER_CPUS_MAX
                    ? mmap(NULL, PAGE_BYTES + RING_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)
                    : MAP_FAILED;

    if (map == MAP_FAILED) {
        log_event(LOG_WARNING, "perf-refused", "step=ring error=\"%s\"", strerror(errno));
        (void)close(fd);
        return STATUS_IO;
    }
    recorder->rings[recorder->ring_count++] = (struct ring){fd, map};
    return STATUS_OK;
}

static void on_event_given(void *argument, const struct launcher_reply *reply);

static void event_ask(struct switch_recorder *recorder)
{
    struct launcher_request request = {.kind = LAUNCHER_SWITCHES, .index = recorder->ring_count};

    recorder->state = RECORDER_ASKING;
    launcher_client_request(recorder->launcher, &request, NULL, on_event_given, recorder);
}

static void on_event_given(void *argument, const struct launcher_reply *reply)
{
    struct switch_recorder *recorder = argument;
    const bool was_last = reply->status == STATUS_OK && reply->fds[0] < 0;

    if (was_last && recorder->ring_count > 0) {
        recorder->state = RECORDER_READY;
    } else if (reply->fds[0] >= 0 && ring_add(recorder, reply->fds[0]) == STATUS_OK) {
        event_ask(recorder);
    } else {
        rings_close(recorder);
        recorder->state = RECORDER_FAILED;
    }
}

enum status switch_recorder_prepare(struct switch_recorder *recorder)
{
    switch (recorder->state) {
    case RECORDER_EMPTY:
        event_ask(recorder);
        return STATUS_BUSY;
    case RECORDER_ASKING:
        return STATUS_BUSY;
    case RECORDER_FAILED:
        recorder->state = RECORDER_EMPTY;
        return STATUS_UNSUPPORTED;
    case RECORDER_READY:
        break;
    }
    return STATUS_OK;
}

/* --- reading them --- */

static int order_of(uint64_t one, uint64_t other)
{
    return (one > other) - (one < other);
}

static int thread_compare(const void *one, const void *other)
{
    return order_of(((const struct watched_thread *)one)->id,
                    ((const struct watched_thread *)other)->id);
}

static int taken_compare(const void *left, const void *right)
{
    const struct taken_switch *one = left, *other = right;

    return one->at_ns != other->at_ns ? order_of(one->at_ns, other->at_ns)
                                      : order_of(one->number, other->number);
}

static void record_take(struct switch_recorder *recorder, const struct switch_record *record)
{
    const struct watched_thread *thread =
        bsearch(&(struct watched_thread){.id = record->thread}, recorder->threads,
                recorder->thread_count, sizeof *thread, thread_compare);

    if (!thread || record->kind == SWITCH_NONE) {
        return;
    }
    if (recorder->taken_count == recorder->taken_room) {
        recorder->taken_room = 2 * recorder->taken_room + 256;
        recorder->taken =
            reallocarray(recorder->taken, recorder->taken_room, sizeof *recorder->taken);
        ASSERT(recorder->taken);
    }
    recorder->taken[recorder->taken_count] = (struct taken_switch){
        record->at_ns, recorder->taken_count, record->kind, &thread->watch[thread->cpu]};
    recorder->taken_count++;
}

static void ring_read(struct switch_recorder *recorder, struct perf_event_mmap_page *control,
                      uint64_t until_ns)
{
    const struct view ring = {(const uint8_t *)control + PAGE_BYTES, RING_SIZE};
    const uint64_t head = __atomic_load_n(&control->data_head, __ATOMIC_ACQUIRE);
    uint64_t tail = control->data_tail;

    while (tail != head) {
        struct switch_record record;

        if (switch_record_parse(ring, tail, head, &record) != STATUS_OK) {
            tail = head;
        } else if (record.at_ns > until_ns) {
            break;
        } else {
            record_take(recorder, &record);
            tail += record.size;
        }
    }
    __atomic_store_n(&control->data_tail, tail, __ATOMIC_RELEASE);
}

/* A thread moves between the host's CPUs. What is later than the start of this waits for the next
 * time: a ring that has been read already may still get what came before it. */
static void drain(struct switch_recorder *recorder)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    for (unsigned i = 0; i < recorder->ring_count; i++) {
        ring_read(recorder, recorder->rings[i].control,
                  (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec);
    }
    if (recorder->taken_count > 0) {
        qsort(recorder->taken, recorder->taken_count, sizeof *recorder->taken, taken_compare);
    }
    for (size_t i = 0; i < recorder->taken_count; i++) {
        const struct taken_switch *taken = &recorder->taken[i];

        run_intervals_take(taken->intervals, taken->kind, taken->at_ns);
    }
    free(TAKE(recorder->taken));
    recorder->taken_count = recorder->taken_room = 0;
}

static void on_timer(void *argument)
{
    struct switch_recorder *recorder = argument;

    drain(recorder);
    timer_start(recorder->timer, DRAIN_MS);
}

/* --- who watches --- */

void switch_recorder_watch(struct switch_recorder *recorder, const struct host_threads *threads,
                           struct run_intervals *intervals)
{
    ASSERT(recorder->state == RECORDER_READY && threads->cpu_count > 0);
    if (recorder->thread_count == 0) {
        for (unsigned i = 0; i < recorder->ring_count; i++) {
            struct perf_event_mmap_page *control = recorder->rings[i].control;

            control->data_tail = control->data_head;
        }
        rings_enable(recorder, true);
        timer_start(recorder->timer, DRAIN_MS);
    }
    recorder->threads = reallocarray(recorder->threads, recorder->thread_count + threads->cpu_count,
                                     sizeof *recorder->threads);
    ASSERT(recorder->threads);
    for (unsigned i = 0; i < threads->cpu_count; i++) {
        recorder->threads[recorder->thread_count++] =
            (struct watched_thread){threads->cpus[i].outer_id, intervals, i};
    }
    qsort(recorder->threads, recorder->thread_count, sizeof *recorder->threads, thread_compare);
}

void switch_recorder_unwatch(struct switch_recorder *recorder,
                             const struct run_intervals *intervals)
{
    size_t count = 0;

    drain(recorder);
    for (size_t i = 0; i < recorder->thread_count; i++) {
        if (recorder->threads[i].watch != intervals) {
            recorder->threads[count++] = recorder->threads[i];
        }
    }
    recorder->thread_count = count;
    if (count == 0) {
        rings_enable(recorder, false);
        timer_stop(recorder->timer);
    }
}

/* --- its life --- */

enum status switch_recorder_new(struct uv_loop_s *loop, struct launcher_client *launcher,
                                struct switch_recorder **ret_recorder)
{
    struct switch_recorder *recorder = calloc(1, sizeof *recorder);
    const enum status status =
        recorder ? timer_new(loop, on_timer, recorder, &recorder->timer) : STATUS_NO_MEMORY;

    if (status != STATUS_OK) {
        free(recorder);
        return status;
    }
    recorder->launcher = launcher;
    *ret_recorder = recorder;
    return STATUS_OK;
}

void switch_recorder_free(struct switch_recorder *recorder)
{
    if (!recorder) {
        return;
    }
    launcher_client_forget(recorder->launcher, recorder);
    rings_close(recorder);
    timer_free(recorder->timer);
    free(recorder->threads);
    free(recorder);
}
