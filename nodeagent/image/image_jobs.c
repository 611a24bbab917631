#include "nodeagent/image/image_jobs.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

/* The agent's memory is locked, so a stack costs all of its size. */
enum { STACK_SIZE = 512 * 1024 };
enum { WATCH_MS = 100, REPORT_AGAIN_MS = 1000 };

struct image_job {
    struct image_job *next;
    struct image_jobs *jobs;
    uv_thread_t thread;
    struct image_order order;
    atomic_bool is_cancelled, is_over;
    struct disk_copying restoring;
    struct transfer_watch watch;
    const struct vm_record *record; /* NULL: no VM waits for it */
    uint64_t reported_ms;           /* 0: it has nothing to report */
    bool was_waiting;
    struct image_result result; /* the thread's, until is_over */
    void (*done)(void *argument, struct image_result *result);
    void *argument;
};

struct image_jobs {
    uv_async_t over_signal;
    struct image_cache *cache;
    const struct uplink *uplink;
    struct timer *watch_timer;
    struct image_job *first;
    unsigned count, profile_count;
    bool is_closing;
};

static void job_work(void *argument)
{
    struct image_job *job = argument;

    job->result.status = image_fetch(&job->order, &job->result.set, &job->result.refusal);
    atomic_store(&job->is_over, true);
    (void)uv_async_send(&job->jobs->over_signal);
}

static void job_report(struct image_job *job)
{
    const struct wait_reason reason = transfer_watch_reason(&job->watch);
    const struct digest vm = job->record ? job->record->vm : (struct digest){{0}};
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (*reason.text && !job->was_waiting) {
        log_event(LOG_WARNING, "download-waits", "vm=%s detail=\"%s\"",
                  hex_short(digest_view(&vm)).text, reason.text);
    }
    job->was_waiting = *reason.text;
    report.event = TCCP__VM_EVENT__VM_EVENT_DOWNLOAD_WAITS;
    report.detail = protobuf_string(reason.text);
    report.asks_for_store = atomic_load(&job->watch.asks_for_store);
    if (!*reason.text && !report.asks_for_store) {
        job->reported_ms = 0;
    } else if (time_boot_ms() - job->reported_ms >= REPORT_AGAIN_MS) {
        job->reported_ms = time_boot_ms();
        uplink_report(job->jobs->uplink, &vm, job->record ? job->record->generation : 0, &report);
    }
}

static void on_watch(void *argument)
{
    struct image_jobs *jobs = argument;

    for (struct image_job *job = jobs->first; job; job = job->next) {
        job_report(job);
    }
    if (jobs->first) {
        timer_start(jobs->watch_timer, WATCH_MS);
    }
}

enum status image_jobs_connect(struct image_jobs *jobs, const struct uplink *uplink)
{
    TRY(timer_new(jobs->over_signal.loop, on_watch, jobs, &jobs->watch_timer));
    jobs->uplink = uplink;
    return STATUS_OK;
}

void image_jobs_receive_store(struct image_jobs *jobs, const Tccp__ImageStore *message)
{
    OWN(image_store) struct image_store store = {.url = ""};

    if (jobs && image_store_of_message(message, &store)) {
        for (struct image_job *job = jobs->first; job; job = job->next) {
            transfer_watch_answer(&job->watch, &store);
        }
    }
}

void image_job_set_vm(struct image_job *job, const struct vm_record *record)
{
    job->record = record;
    /* If a migration or an attachment fails, the VM keeps running. */
    atomic_store(&job->watch.is_vital, record->migration == 0 && !record->is_whole);
}

static unsigned *count_of(struct image_jobs *jobs, const struct image_order *order)
{
    return order->profile ? &jobs->profile_count : &jobs->count;
}

void image_jobs_note_failure(struct image_jobs *jobs, const char *message)
{
    if (jobs && !jobs->is_closing && message && strcasestr(message, "input/output error")) {
        image_cache_note_read_error(jobs->cache);
    }
}

static void job_finish(struct image_jobs *jobs, struct image_job **place)
{
    struct image_job *job = *place;

    *place = job->next;
    --*count_of(jobs, &job->order);
    (void)uv_thread_join(&job->thread);
    image_jobs_note_failure(jobs, job->result.status == STATUS_REFUSED
                                      ? job->result.refusal.detail
                                      : status_text(job->result.status));
    job->done(job->argument, &job->result);
    image_store_wipe(&job->watch.store);
    free(job);
}

static void on_over(uv_async_t *signal)
{
    struct image_jobs *jobs = signal->data;

    /* From the first again after each: done() may have changed the list. */
    for (struct image_job **place = &jobs->first; *place;) {
        if (atomic_load(&(*place)->is_over)) {
            job_finish(jobs, place);
            place = &jobs->first;
        } else {
            place = &(*place)->next;
        }
    }
}

enum status image_job_start(struct image_jobs *jobs, const struct image_order *order,
                            void (*done)(void *argument, struct image_result *result),
                            void *argument, struct image_job **ret_job)
{
    const uv_thread_options_t options = {UV_THREAD_HAS_STACK_SIZE, STACK_SIZE};
    struct image_job *job;

    if (jobs->is_closing ||
        *count_of(jobs, order) == (order->profile ? IMAGE_PROFILE_JOBS_MAX : IMAGE_JOBS_MAX)) {
        return jobs->is_closing ? STATUS_CLOSED : STATUS_BUSY;
    }
    job = malloc(sizeof *job);
    if (!job) {
        return STATUS_NO_MEMORY;
    }
    *job = (struct image_job){.next = jobs->first,
                              .jobs = jobs,
                              .order = *order,
                              .watch = TRANSFER_WATCH_INIT,
                              .result.set = IMAGE_SET_NONE,
                              .done = done,
                              .argument = argument};
    job->order.cache = jobs->cache;
    job->order.is_cancelled = job->restoring.is_cancelled = &job->is_cancelled;
    job->order.restoring = &job->restoring;
    job->order.watch = jobs->uplink ? &job->watch : NULL;
    if (uv_thread_create_ex(&job->thread, &options, job_work, job) != 0) {
        free(job);
        return STATUS_NO_MEMORY;
    }
    jobs->first = *ret_job = job;
    ++*count_of(jobs, order);
    if (jobs->uplink && !timer_is_running(jobs->watch_timer)) {
        timer_start(jobs->watch_timer, WATCH_MS);
    }
    return STATUS_OK;
}

void image_job_cancel(struct image_job *job)
{
    atomic_store(&job->is_cancelled, true);
}

const struct disk_copying *image_job_restoring(const struct image_job *job)
{
    return &job->restoring;
}

enum status image_jobs_open(uv_loop_t *loop, const struct image_cache_config *config,
                            struct image_jobs **ret_jobs)
{
    struct image_jobs *jobs = calloc(1, sizeof *jobs);
    enum status status = jobs ? image_cache_open(config, &jobs->cache) : STATUS_NO_MEMORY;

    if (status == STATUS_OK && uv_async_init(loop, &jobs->over_signal, on_over) != 0) {
        image_cache_close(jobs->cache);
        status = STATUS_IO;
    }
    if (status != STATUS_OK) {
        free(jobs);
        return status;
    }
    jobs->over_signal.data = jobs;
    image_source_rehearse(&config->download);
    *ret_jobs = jobs;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void image_jobs_close(struct image_jobs *jobs)
{
    if (!jobs) {
        return;
    }
    jobs->is_closing = true;
    for (struct image_job *job = jobs->first; job; job = job->next) {
        image_job_cancel(job);
    }
    while (jobs->first) {
        job_finish(jobs, &jobs->first);
    }
    image_cache_close(jobs->cache);
    timer_free(jobs->watch_timer);
    uv_close((uv_handle_t *)&jobs->over_signal, on_closed);
}
