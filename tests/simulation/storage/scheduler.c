#include "tests/simulation/storage/scheduler.h"

#include "lib/crypto/entropy.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <time.h>
#include <ucontext.h>

enum { START_MS = 100000, EPOCH_S = 1500000000, STACK_SIZE = 2 << 20, STALL_MAX_MS = 6000 };

struct event {
    struct event *next;
    uint64_t at_ms;
    void (*fire)(void *argument);
    void *argument;
    bool is_queued, is_owned; /* The scheduler frees an event that it owns. */
};

struct allocation {
    struct allocation *next;
    max_align_t data[];
};

struct timer {
    struct event event;
};

struct thread {
    struct thread *next_free;
    ucontext_t context;
    char stack[STACK_SIZE];
};

struct worker {
    struct worker *next;
    const struct process *process;
    unsigned thread_count;
    size_t queue_max;
    struct job *jobs; /* The first thread_count of them have begun. */
    bool is_closing;
};

struct job {
    struct job *next;
    struct worker *worker;
    struct event event;
    void (*work)(void *argument), (*done)(void *argument);
    struct thread *thread; /* NULL before and after its work */
    uint64_t submitted_ms;
    bool has_worked;
    void *argument;
};

static struct scheduler {
    uint64_t random, now_ms;
    unsigned stall_percent;
    bool has_stalled;
    struct event *events; /* The earliest comes first. */
    struct allocation *allocations;
    struct worker *workers;
    struct job *running;
    int64_t date_offset_s;
    uint64_t still_date_s;
} scheduler;

static ucontext_t loop_context;
static struct thread *free_threads;

/* --- chance --- */

static uint64_t random_next(void)
{
    uint64_t value = scheduler.random += UINT64_C(0x9e3779b97f4a7c15);

    value = (value ^ value >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ value >> 27) * UINT64_C(0x94d049bb133111eb);
    return value ^ value >> 31;
}

unsigned draw(unsigned bound)
{
    return (unsigned)(random_next() % bound);
}

bool chance(unsigned percent)
{
    return draw(100) < percent;
}

unsigned draw_weighted(const unsigned *weights, unsigned count)
{
    unsigned sum = 0, index = 0;

    for (unsigned i = 0; i < count; i++) {
        sum += weights[i];
    }
    if (sum == 0) {
        return count;
    }
    for (unsigned left = draw(sum); index < count && left >= weights[index]; index++) {
        left -= weights[index];
    }
    return index;
}

unsigned draw_delay(void)
{
    return draw(chance(scheduler.stall_percent) ? STALL_MAX_MS : 20);
}

void scheduler_set_stalls(unsigned percent)
{
    scheduler.stall_percent = percent;
    scheduler.has_stalled |= percent > 0;
}

bool scheduler_has_stalled(void)
{
    return scheduler.has_stalled;
}

REPLACE(entropy_fill);
void replaced_entropy_fill(void *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)data)[i] = (uint8_t)random_next();
    }
}

/* --- time --- */

uint64_t now_ms(void)
{
    return scheduler.now_ms;
}

uint64_t now_s(void)
{
    return EPOCH_S + scheduler.now_ms / 1000;
}

void scheduler_set_date(int64_t offset_s, bool stands_still)
{
    scheduler.date_offset_s = offset_s;
    scheduler.still_date_s = stands_still ? now_s() + (uint64_t)offset_s : 0;
}

REPLACE(time_boot_ms);
uint64_t replaced_time_boot_ms(void)
{
    return now_ms();
}

REPLACE(time_wall_s);
uint64_t replaced_time_wall_s(void)
{
    return scheduler.still_date_s ?: now_s() + (uint64_t)scheduler.date_offset_s;
}

REPLACE(time);
time_t replaced_time(time_t *ret_time)
{
    if (ret_time) {
        *ret_time = (time_t)now_s();
    }
    return (time_t)now_s();
}

static void event_stop(struct event *event)
{
    struct event **link = &scheduler.events;

    if (event->is_queued) {
        while (*link != event) {
            link = &(*link)->next;
        }
        *link = event->next;
        event->is_queued = false;
    }
}

static void event_start(struct event *event, uint64_t delay_ms)
{
    struct event **link = &scheduler.events;

    event_stop(event);
    event->at_ms = scheduler.now_ms + delay_ms;
    while (*link && (*link)->at_ms <= event->at_ms) {
        link = &(*link)->next;
    }
    event->next = *link;
    event->is_queued = true;
    *link = event;
}

static struct event event_take_first(void)
{
    struct event *first = scheduler.events;
    const struct event copy = *first;

    scheduler.events = first->next;
    first->is_queued = false;
    if (first->is_owned) {
        free(first);
    }
    return copy;
}

void later(uint64_t delay_ms, void (*fire)(void *argument), void *argument)
{
    struct event *event = malloc(sizeof *event);

    ASSERT(event);
    *event = (struct event){.fire = fire, .argument = argument, .is_owned = true};
    event_start(event, delay_ms);
}

void scheduler_run_for(uint64_t duration_ms)
{
    const uint64_t end_ms = scheduler.now_ms + duration_ms;

    while (scheduler.events && scheduler.events->at_ms <= end_ms) {
        const struct event event = event_take_first();

        scheduler.now_ms = event.at_ms;
        event.fire(event.argument);
    }
    scheduler.now_ms = end_ms;
}

void scheduler_begin(uint64_t seed)
{
    scheduler = (struct scheduler){.random = seed, .now_ms = START_MS};
    scheduler.random = random_next();
}

void *scheduler_allocate(size_t size)
{
    struct allocation *allocation = calloc(1, sizeof *allocation + size);

    ASSERT(allocation);
    allocation->next = scheduler.allocations;
    scheduler.allocations = allocation;
    return allocation->data;
}

void scheduler_end(void)
{
    while (scheduler.events) {
        (void)event_take_first();
    }
    while (scheduler.allocations) {
        struct allocation *first = scheduler.allocations;

        scheduler.allocations = first->next;
        free(first);
    }
}

/* --- timers --- */

REPLACE(timer_new);
enum status replaced_timer_new(UNUSED struct uv_loop_s *loop, void (*on_fire)(void *argument),
                               void *argument, struct timer **ret_timer)
{
    *ret_timer = scheduler_allocate(sizeof **ret_timer);
    (*ret_timer)->event = (struct event){.fire = on_fire, .argument = argument};
    return STATUS_OK;
}

REPLACE(timer_start);
void replaced_timer_start(struct timer *timer, uint64_t delay_ms)
{
    event_start(&timer->event, delay_ms);
}

REPLACE(timer_is_running);
bool replaced_timer_is_running(const struct timer *timer)
{
    return timer->event.is_queued;
}

REPLACE(timer_stop);
void replaced_timer_stop(struct timer *timer)
{
    event_stop(&timer->event);
}

REPLACE(timer_free);
void replaced_timer_free(struct timer *timer)
{
    if (timer) {
        event_stop(&timer->event);
    }
}

/* --- workers --- */

static void thread_main(void)
{
    struct job *job = scheduler.running;

    job->work(job->argument);
    job->has_worked = true;
}

static void thread_begin(struct job *job)
{
    struct thread *thread = free_threads ? free_threads : calloc(1, sizeof *thread);

    ASSERT(thread);
    free_threads = thread->next_free;
    job->thread = thread;
    (void)getcontext(&thread->context);
    thread->context.uc_stack = (stack_t){.ss_sp = thread->stack, .ss_size = STACK_SIZE};
    thread->context.uc_link = &loop_context;
    makecontext(&thread->context, thread_main, 0);
}

static void thread_end(struct job *job)
{
    job->thread->next_free = free_threads;
    free_threads = TAKE(job->thread);
}

static void thread_resume(struct job *job)
{
    scheduler.running = job;
    (void)swapcontext(&loop_context, &job->thread->context);
    scheduler.running = NULL;
}

void thread_pause(uint64_t delay_ms)
{
    struct job *job = scheduler.running;

    if (job && !job->worker->is_closing) {
        event_start(&job->event, delay_ms);
        (void)swapcontext(&job->thread->context, &loop_context);
    }
}

static void jobs_begin(struct worker *worker)
{
    struct job *job = worker->jobs;

    for (unsigned i = 0; job && i < worker->thread_count; i++, job = job->next) {
        if (!job->event.is_queued && job != scheduler.running) {
            event_start(&job->event, draw_delay());
        }
    }
}

static void job_finish(struct job *job)
{
    const struct job finished = *job;
    struct job **link = &job->worker->jobs;

    while (*link != job) {
        link = &(*link)->next;
    }
    *link = job->next;
    event_stop(&job->event);
    free(job);
    if (!finished.worker->is_closing) {
        jobs_begin(finished.worker);
    }
    finished.done(finished.argument);
}

static void job_step(void *argument)
{
    struct job *job = argument;

    if (job->has_worked) {
        job_finish(job);
        return;
    }
    if (!job->thread) {
        thread_begin(job);
    }
    thread_resume(job);
    if (job->has_worked) {
        thread_end(job);
        event_start(&job->event, draw(3));
    }
}

REPLACE(worker_open);
enum status replaced_worker_open(struct uv_loop_s *loop, unsigned thread_count, size_t queue_max,
                                 struct worker **ret_worker)
{
    struct worker *worker = scheduler_allocate(sizeof *worker);

    *worker = (struct worker){.next = scheduler.workers,
                              .process = (const struct process *)loop,
                              .thread_count = thread_count,
                              .queue_max = queue_max};
    *ret_worker = scheduler.workers = worker;
    return STATUS_OK;
}

REPLACE(worker_submit);
enum status replaced_worker_submit(struct worker *worker, void (*work)(void *argument),
                                   void (*done)(void *argument), void *argument)
{
    struct job **link = &worker->jobs;
    size_t count = 0;

    for (; *link; link = &(*link)->next) {
        count++;
    }
    if (worker->is_closing) {
        return STATUS_CLOSED;
    }
    if (count >= worker->queue_max) {
        return STATUS_BUSY;
    }
    *link = malloc(sizeof **link);
    ASSERT(*link);
    **link = (struct job){.worker = worker,
                          .event = {.fire = job_step, .argument = *link},
                          .work = work,
                          .done = done,
                          .submitted_ms = scheduler.now_ms,
                          .argument = argument};
    jobs_begin(worker);
    return STATUS_OK;
}

REPLACE(worker_submit_long);
enum status replaced_worker_submit_long(struct worker *worker, void (*work)(void *argument),
                                        void (*done)(void *argument), void *argument)
{
    return replaced_worker_submit(worker, work, done, argument);
}

/* A killed process is taken down like one that ends, so that its memory is freed. The difference is
 * that its threads stay where they are, in the middle of their work on the storage. */
REPLACE(worker_close);
void replaced_worker_close(struct worker *worker)
{
    if (!worker) {
        return;
    }
    worker->is_closing = true;
    for (struct job *job = worker->jobs, *next; job; job = next) {
        next = job->next;
        if (job->thread && !worker->process->is_killed) {
            thread_resume(job);
        }
        if (job->thread) {
            thread_end(job);
        }
        job_finish(job);
    }
}

uint64_t threads_oldest_ms(void)
{
    uint64_t since_ms = scheduler.now_ms;

    for (const struct worker *worker = scheduler.workers; worker; worker = worker->next) {
        if (worker->jobs && worker->jobs->submitted_ms < since_ms) {
            since_ms = worker->jobs->submitted_ms;
        }
    }
    return scheduler.now_ms - since_ms;
}
