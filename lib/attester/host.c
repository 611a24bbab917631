#include "lib/attester/host.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    BACKOFF_BASE_MS = 100,
    BACKOFF_MAX_MS = 5000, /* so much later than the TPM itself an agent comes back at most */
    TIME_NOISE_MS = 200,
    DEADLINE_MS_MAX = 60 * 60 * 1000,
    SILENCE_MS_MAX = 10 * 1000, /* who lets a deadline pass and takes longer than this hangs */
};

/* A task on its way, or a look whether the TPM works again. */
struct job {
    struct host *host;
    struct host_task task;
    struct bytes credential_blob, credential_secret;
    const struct tpm_ek *ek; /* that the credential is for */
    bool is_look, is_background;
    host_done done; /* the loop's; NULL: answered, or forgotten */
    void *argument;
    struct job *next; /* errand */

    /* Of one attempt, written by the worker. */
    struct host_report report;
    bool is_trouble; /* of the TPM: to be tried again */
    char failure[TPM_FAILURE_SIZE];
    const char *hint;
    struct tpm_times times;
};

struct host {
    struct host_config config;
    struct worker *worker;
    struct worker *urgent_worker; /* NULL before the first urgent errand */
    /* The thread that holds `turn` may use the TPM. One that waits for it holds `queue`, so that
     * the other cannot take two turns in a row. */
    pthread_mutex_t turn, queue;
    bool may_yield; /* The worker is in a task, on a connection that it has verified. */
    struct tpm_times logged_times;
    struct tpm_identity identity;
    size_t ek_index; /* host_ek() */
    struct tpm *tpm; /* the worker's thread's, and: */
    struct tpm_boot boot;
    struct tpm_boot refused_boot; /* not accepted, for this reason; STATUS_OK: none was */
    enum status refused_for;
    struct ima_log_file ima_log;

    struct job *errands;    /* to be done first, in this order */
    struct job *wanted;     /* what was asked for and is not answered; NULL: nothing */
    struct job *background; /* comes last; NULL: there is none, or it is running */
    struct job *running; /* what the worker has: one of these, one that came to nothing, a look */
    _Atomic uint64_t progress_ms; /* time_boot_ms() when that began, or the TPM last answered */
    struct timer *retry, *deadline, *silence;
    struct backoff backoff;
    bool is_closing;

    bool is_ill;
    uint64_t ill_since_ms; /* time_boot_ms() */
    void (*on_health)(void *argument, bool is_well);
    void *health_argument;
};

static void job_free(struct job *job)
{
    if (job->task.work.free) {
        job->task.work.free(job->task.work.argument);
    }
    bytes_free(&job->credential_blob);
    bytes_free(&job->credential_secret);
    secret_free(&job->report.activated);
    host_evidence_free(&job->report.evidence);
    free(job);
}
DEFINE_OWN_POINTER(job, job_free)

/* --- on the worker's thread --- */

static void turn_take(struct host *host)
{
    (void)pthread_mutex_lock(&host->queue);
    (void)pthread_mutex_lock(&host->turn);
    (void)pthread_mutex_unlock(&host->queue);
}

static void turn_end(struct host *host)
{
    (void)pthread_mutex_unlock(&host->turn);
}

static void on_answer(void *argument)
{
    struct host *host = argument;

    host->progress_ms = time_boot_ms();
    if (host->may_yield) {
        host->may_yield = false;
        turn_end(host);
        turn_take(host);
        host->may_yield = true;
    }
}

/* A TPM that was exchanged while we ran is another host. */
static enum status identity_require_same(struct job *job)
{
    const struct host *host = job->host;
    OWN(bytes) struct bytes ak_name = {0};

    TRY(tpm_ak_name(host->tpm, &ak_name));
    if (!view_equal(bytes_view(&ak_name), bytes_view(&host->identity.ak_name))) {
        (void)snprintf(job->failure, sizeof job->failure, "it is another TPM now, with the AK %s",
                       hex_short(bytes_view(&ak_name)).text);
        job->hint = "put the old one back, or restart this program to continue as that host";
        return STATUS_CONFLICT;
    }
    return STATUS_OK;
}

static enum status boot_require_accepted(struct job *job)
{
    struct host *host = job->host;
    struct tpm_boot now;

    TRY(tpm_boot(host->tpm, &now));
    if (tpm_boot_equal(&now, &host->boot)) {
        return STATUS_OK;
    }
    if (host->config.on_reset) {
        bool is_known = host->refused_for != STATUS_OK && tpm_boot_equal(&now, &host->refused_boot);
        enum status status = is_known
                                 ? host->refused_for
                                 : host->config.on_reset(host->config.reset_argument, host->tpm);

        if (status == STATUS_REFUSED || status == STATUS_UNTRUSTED) {
            host->refused_boot = now;
            host->refused_for = status;
            (void)snprintf(job->failure, sizeof job->failure,
                           "it was reset, and what it measures now is not accepted (%s)",
                           status_text(status));
            job->hint = "reboot this host, and find out who reset its TPM";
        }
        TRY(status);
    }
    host->boot = now;
    return STATUS_OK;
}

static enum status tpm_ensure(struct job *job)
{
    struct tpm *tpm = job->host->tpm;

    /* What failed may have left something in the TPM, which goes with the connection. */
    if (tpm_is_connected(tpm) && tpm_failure(tpm)[0]) {
        tpm_disconnect(tpm);
    }
    if (tpm_is_connected(tpm)) {
        return STATUS_OK;
    }
    TRY(tpm_connect(tpm));
    TRY(identity_require_same(job));
    return boot_require_accepted(job);
}

static enum status task_do(struct job *job)
{
    const struct host_task *task = &job->task;
    struct host *host = job->host;
    OWN(secret) struct secret activated = {0};
    OWN(host_evidence) struct host_evidence evidence = {0};

    if (task->work.run) {
        TRY(task->work.run(task->work.argument, host->tpm));
    }
    if (job->credential_blob.size > 0) {
        TRY(tpm_activate_credential(host->tpm, job->ek, bytes_view(&job->credential_blob),
                                    bytes_view(&job->credential_secret), &activated));
    }
    if (task->demand.pcr_mask != 0) {
        TRY(host_evidence_collect(
            host->tpm, &host->identity,
            &(struct host_evidence_request){.qualifying = task->qualifying,
                                            .demand = task->demand,
                                            .event_log_path = host->config.event_log_path,
                                            .ima_log_path = host->config.ima_log_path,
                                            .ima_log = job->is_background ? NULL : &host->ima_log},
            &evidence));
        /* A resource manager's connection outlives a reset: what to do about it is found out when
         * the TPM is connected anew. */
        if (!tpm_boot_equal(&evidence.boot, &host->boot)) {
            return STATUS_TPM;
        }
    }
    job->report.activated = TAKE(activated);
    job->report.evidence = TAKE(evidence);
    return STATUS_OK;
}

static void attempt(struct job *job)
{
    struct tpm *tpm = job->host->tpm;
    enum status status = tpm_ensure(job);

    job->is_trouble = status != STATUS_OK;
    if (status == STATUS_OK && !job->is_look) {
        job->host->may_yield = true;
        status = task_do(job);
        job->host->may_yield = false;
        job->is_trouble = status == STATUS_TPM || status == STATUS_DENIED;
    }
    job->report.status = status;
    if (!job->is_trouble) {
        return;
    }
    if (!job->failure[0]) {
        (void)snprintf(job->failure, sizeof job->failure, "%s",
                       tpm_failure(tpm)[0] ? tpm_failure(tpm) : status_text(status));
        job->hint = tpm_failure_hint(tpm);
    }
    tpm_disconnect(tpm);
}

static void job_work(void *argument)
{
    struct job *job = argument;
    bool was_connected;

    turn_take(job->host);
    was_connected = tpm_is_connected(job->host->tpm);
    job->failure[0] = '\0';
    attempt(job);
    /* Reset since the last task: a connection made anew tells it from a TPM in trouble. */
    if (job->is_trouble && was_connected) {
        job->failure[0] = '\0';
        attempt(job);
    }
    job->times = tpm_times(job->host->tpm);
    turn_end(job->host);
}

/* On the urgent worker's thread. It never connects, because the other may be in a task. */
static void urgent_work(void *argument)
{
    struct job *job = argument;
    struct tpm *tpm = job->host->tpm;

    turn_take(job->host);
    job->report.status = tpm_is_connected(tpm) && !tpm_failure(tpm)[0]
                             ? job->task.work.run(job->task.work.argument, tpm)
                             : STATUS_TPM;
    job->times = tpm_times(tpm);
    turn_end(job->host);
}

/* --- health, on the loop --- */

static bool time_has_changed(unsigned before_ms, unsigned now_ms)
{
    return now_ms != 0 && (before_ms == 0 || now_ms > 2 * before_ms + TIME_NOISE_MS ||
                           before_ms > 2 * now_ms + TIME_NOISE_MS);
}

/* A closed host's status shows what this line says. */
static void times_log(struct host *host, const struct tpm_times *now)
{
    const struct tpm_times *before = &host->logged_times;

    if (time_has_changed(before->command_ms, now->command_ms) ||
        time_has_changed(before->quote_ms, now->quote_ms) ||
        time_has_changed(before->counter_ms, now->counter_ms) ||
        time_has_changed(before->ek_ms, now->ek_ms)) {
        host->logged_times = *now;
        log_event(host->config.is_closed ? LOG_NOTICE : LOG_DEBUG, "tpm-times",
                  "command_ms=%u quote_ms=%u counter_ms=%u ek_ms=%u", now->command_ms,
                  now->quote_ms, now->counter_ms, now->ek_ms);
    }
}

static void host_ill(struct host *host, const char *failure, const char *hint)
{
    if (host->is_ill) {
        return;
    }
    host->is_ill = true;
    host->ill_since_ms = time_boot_ms();
    log_event(LOG_ERROR, "tpm-unavailable", "tcti=\"%s\" reason=\"%s\"%s%s%s", host->config.tcti,
              failure, hint[0] ? " hint=\"" : "", hint, hint[0] ? "\"" : "");
    if (host->on_health) {
        host->on_health(host->health_argument, false);
    }
}

static void host_well(struct host *host)
{
    backoff_reset(&host->backoff);
    if (!host->is_ill) {
        return;
    }
    host->is_ill = false;
    log_event(LOG_NOTICE, "tpm-available", "tcti=\"%s\" after_ms=%llu", host->config.tcti,
              (unsigned long long)(time_boot_ms() - host->ill_since_ms));
    if (host->on_health) {
        host->on_health(host->health_argument, true);
    }
}

bool host_is_well(const struct host *host)
{
    return !host->is_ill;
}

void host_watch(struct host *host, void (*on_health)(void *argument, bool is_well), void *argument)
{
    host->on_health = on_health;
    host->health_argument = argument;
}

/* --- tasks, on the loop --- */

/* Nobody waits for the task any more; the worker may still have it. */
static void wanted_answer(struct host *host, struct host_report *report)
{
    struct job *job = TAKE(host->wanted);
    host_done done = TAKE(job->done);
    void *argument = job->argument;

    timer_stop(host->deadline);
    if (done) {
        done(argument, report);
    }
}

static void wanted_end(struct host *host, enum status status)
{
    struct host_report report = {.status = status};
    struct job *job = host->wanted;

    if (!job) {
        return;
    }
    wanted_answer(host, &report);
    if (job != host->running) {
        job_free(job);
    }
}

static void errand_end(struct host *host, struct host_report *report)
{
    OWN(job) struct job *job = host->errands;

    host->errands = job->next;
    job->done(job->argument, report);
}

static void job_done(void *argument);

/* Gives the worker what there is to do, unless it is at work or told to wait. */
static void host_go_on(struct host *host)
{
    struct job *job = host->errands ? host->errands : host->wanted;

    if (host->is_closing || host->running || timer_is_running(host->retry)) {
        return;
    }
    if (!job) {
        job = host->background;
    }
    if (!job && host->is_ill) {
        job = calloc(1, sizeof *job);
        if (!job) {
            timer_start(host->retry, BACKOFF_MAX_MS);
            return;
        }
        job->host = host;
        job->is_look = true;
    }
    if (!job) {
        return;
    }
    host->running = job;
    host->progress_ms = time_boot_ms();
    if (worker_submit(host->worker, job_work, job_done, job) != STATUS_OK) {
        host->running = NULL;
        if (job->is_look) {
            job_free(job);
        }
        timer_start(host->retry, BACKOFF_MAX_MS);
    } else if (job->is_background) {
        host->background = NULL;
    }
}

static void job_done(void *argument)
{
    struct job *job = argument;
    struct host *host = job->host;
    bool is_restless = job->report.status == STATUS_BUSY;

    host->running = NULL;
    timer_stop(host->silence);
    times_log(host, &job->times);
    if (!host->is_closing) {
        if (job->is_trouble) {
            host_ill(host, job->failure, job->hint);
        } else {
            host_well(host);
        }
        if (job->is_trouble || is_restless) {
            timer_start(host->retry, backoff_next_ms(&host->backoff));
        }
    }
    if (job == host->errands) {
        if (!job->is_trouble && !is_restless) {
            errand_end(host, &job->report);
        }
    } else if (job != host->wanted) {
        if (job->is_background && job->done) {
            job->done(job->argument, &job->report);
        }
        job_free(job);
    } else if (!job->is_trouble && !is_restless) {
        wanted_answer(host, &job->report);
        job_free(job);
    }
    host_go_on(host);
}

static void on_retry(void *argument)
{
    host_go_on(argument);
}

static void on_silence(void *argument)
{
    struct host *host = argument;
    const uint64_t end_ms = host->progress_ms + SILENCE_MS_MAX, now_ms = time_boot_ms();

    if (now_ms < end_ms) {
        timer_start(host->silence, end_ms - now_ms);
        return;
    }
    host_ill(host, "it does not answer",
             "check whether it hangs; this program continues when it answers");
}

static void on_deadline(void *argument)
{
    struct host *host = argument;
    bool is_restless = host->wanted != host->running && host->wanted->report.status == STATUS_BUSY;

    /* The task may have had little time: that it is late says nothing of the TPM yet. */
    if (host->running) {
        on_silence(host);
    }
    wanted_end(host, is_restless ? STATUS_BUSY : STATUS_TIMEOUT);
}

static enum status task_new(struct host *host, const struct host_task *task, host_done done,
                            void *argument, struct job **ret_job)
{
    OWN(job) struct job *job = NULL;

    if (host->is_closing) {
        return STATUS_CLOSED;
    }
    job = calloc(1, sizeof *job);
    if (!job) {
        return STATUS_NO_MEMORY;
    }
    job->host = host;
    job->task = *task;
    job->ek = host_ek(host);
    job->task.work.free = NULL; /* Until nothing can fail any more. */
    job->done = done;
    job->argument = argument;
    if (task->credential_blob.size > 0) {
        TRY(bytes_copy(task->credential_blob, &job->credential_blob));
        TRY(bytes_copy(task->credential_secret, &job->credential_secret));
    }
    job->task.work.free = task->work.free;
    *ret_job = TAKE(job);
    return STATUS_OK;
}

enum status host_submit(struct host *host, const struct host_task *task, host_done done,
                        void *argument)
{
    uint64_t now_ms = time_boot_ms(), left_ms;
    struct job *job;

    TRY(task_new(host, task, done, argument, &job));
    wanted_end(host, STATUS_CLOSED);
    host->wanted = job;
    left_ms = task->deadline_ms > now_ms ? task->deadline_ms - now_ms : 0;
    timer_start(host->deadline, left_ms < DEADLINE_MS_MAX ? left_ms : DEADLINE_MS_MAX);
    host_go_on(host);
    return STATUS_OK;
}

static void background_forget(struct host *host, const void *argument)
{
    if (host->background && host->background->argument == argument) {
        job_free(TAKE(host->background));
    }
    if (host->running && host->running->is_background && host->running->argument == argument) {
        host->running->done = NULL;
    }
}

enum status host_submit_background(struct host *host, const struct host_task *task, host_done done,
                                   void *argument)
{
    if (host->background) {
        return STATUS_BUSY;
    }
    TRY(task_new(host, task, done, argument, &host->background));
    host->background->is_background = true;
    host_go_on(host);
    return STATUS_OK;
}

static void errand_queue(struct job *job)
{
    struct job **last = &job->host->errands;

    while (*last) {
        last = &(*last)->next;
    }
    *last = job;
    host_go_on(job->host);
}

static enum status errand_new(struct host *host, const struct host_work *errand, host_done done,
                              void *argument, struct job **ret_job)
{
    if (host->is_closing) {
        return STATUS_CLOSED;
    }
    *ret_job = malloc(sizeof **ret_job);
    if (!*ret_job) {
        return STATUS_NO_MEMORY;
    }
    **ret_job = (struct job){.host = host,
                             .task.work = *errand,
                             .done = done,
                             .argument = argument,
                             .report.status = STATUS_CLOSED};
    return STATUS_OK;
}

enum status host_send(struct host *host, const struct host_work *errand, host_done done,
                      void *argument)
{
    struct job *job;

    TRY(errand_new(host, errand, done, argument, &job));
    errand_queue(job);
    return STATUS_OK;
}

static void urgent_done(void *argument)
{
    struct job *job = argument;

    if (job->report.status == STATUS_TPM) {
        errand_queue(job);
        return;
    }
    times_log(job->host, &job->times);
    job->done(job->argument, &job->report);
    job_free(job);
}

enum status host_send_urgent(struct host *host, const struct host_work *errand, host_done done,
                             void *argument)
{
    struct job *job;

    TRY(errand_new(host, errand, done, argument, &job));
    if ((!host->urgent_worker &&
         worker_open(host->config.loop, 1, 1, &host->urgent_worker) != STATUS_OK) ||
        worker_submit(host->urgent_worker, urgent_work, urgent_done, job) != STATUS_OK) {
        errand_queue(job);
    }
    return STATUS_OK;
}

void host_forget(struct host *host, const void *argument)
{
    /* The TPM goes on with it: whether it is in trouble is found out all the same. */
    if (host->wanted && host->wanted->argument == argument) {
        host->wanted->done = NULL;
    }
    background_forget(host, argument);
}

const char *host_report_error(enum status status)
{
    return status == STATUS_TOO_LARGE
               ? "the IMA log or the event log of this boot is larger than a coordinator takes; "
                 "IMA's policy measures too much, or this host has been up for too long"
               : status_text(status);
}

/* --- opening and closing --- */

static void host_free(struct host *host)
{
    timer_free(host->retry);
    timer_free(host->deadline);
    timer_free(host->silence);
    if (host->tpm) {
        tpm_close(host->tpm);
    }
    ima_log_file_free(&host->ima_log);
    tpm_identity_free(&host->identity);
    free(host);
}
DEFINE_OWN_POINTER(host, host_free)

static enum status identity_read(struct host *host, char *ret_error)
{
    const struct inspection_source source = {
        .tcti = host->config.tcti, .ek_certificate_path = host->config.ek_certificate_path};
    enum status status;

    TRY(inspection_open(&source, &host->tpm, &host->identity, ret_error));
    tpm_watch(host->tpm, on_answer, host);
    status = tpm_boot(host->tpm, &host->boot);
    if (status == STATUS_OK && host->config.needs_owner) {
        status = tpm_require_owner(host->tpm);
    }
    return status == STATUS_OK ? STATUS_OK
                               : inspection_failed(source.tcti, host->tpm, status, ret_error);
}

enum status host_open(const struct host_config *config, struct host **ret_host, char *ret_error)
{
    OWN(host) struct host *host = calloc(1, sizeof *host);

    (void)snprintf(ret_error, HOST_ERROR_SIZE, "TPM at \"%s\" cannot be used", config->tcti);
    if (!host) {
        return STATUS_NO_MEMORY;
    }
    host->config = *config;
    host->turn = host->queue = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    ima_log_file_init(&host->ima_log);
    host->backoff = (struct backoff){.base_ms = BACKOFF_BASE_MS, .max_ms = BACKOFF_MAX_MS};
    TRY(identity_read(host, ret_error));
    TRY(timer_new(config->loop, on_retry, host, &host->retry));
    TRY(timer_new(config->loop, on_deadline, host, &host->deadline));
    TRY(timer_new(config->loop, on_silence, host, &host->silence));
    TRY(worker_open(config->loop, 1, 1, &host->worker));
    *ret_host = TAKE(host);
    return STATUS_OK;
}

const struct tpm_identity *host_identity(const struct host *host)
{
    return &host->identity;
}

const struct tpm_ek *host_ek(const struct host *host)
{
    return &host->identity.eks[host->ek_index];
}

bool host_ek_next(struct host *host)
{
    host->ek_index = (host->ek_index + 1) % host->identity.ek_count;
    return host->ek_index != 0;
}

struct tpm *host_tpm(struct host *host)
{
    ASSERT(!host->errands && !host->wanted && !host->running);
    return host->tpm;
}

void host_close(struct host *host)
{
    host->is_closing = true;
    wanted_end(host, STATUS_CLOSED);
    ASSERT(!host->background);
    worker_close(host->urgent_worker);
    worker_close(host->worker);
    while (host->errands) {
        errand_end(host, &(struct host_report){.status = STATUS_CLOSED});
    }
    host_free(host);
}
