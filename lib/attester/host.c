#include "lib/attester/host.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    BACKOFF_BASE_MS = 100,
    BACKOFF_MAX_MS = 5000, /* so much later than the TPM itself an agent comes back at most */
    DEADLINE_MS_MAX = 60 * 60 * 1000,
    SILENCE_MS_MAX = 10 * 1000, /* who lets a deadline pass and takes longer than this hangs */
};

/* A task on its way, or a look whether the TPM works again. */
struct job {
    struct host *host;
    struct host_task task;
    struct bytes credential_blob, credential_secret;
    const struct tpm_ek *ek; /* that the credential is for */
    bool is_look;
    host_done done; /* the loop's; NULL: answered, or forgotten */
    void *argument;
    struct job *next; /* errand */

    /* Of one attempt, written by the worker. */
    struct host_report report;
    bool is_trouble; /* of the TPM: to be tried again */
    char failure[TPM_FAILURE_SIZE];
    const char *hint;
};

struct host {
    struct host_config config;
    struct worker *worker;
    struct tpm_identity identity;
    size_t ek_index; /* host_ek() */
    struct tpm *tpm; /* the worker's thread's, and: */
    struct tpm_boot boot;
    struct tpm_boot refused_boot; /* not accepted, for this reason; STATUS_OK: none was */
    enum status refused_for;
    struct ima_log_file ima_log;

    struct job *errands; /* to be done first, in this order */
    struct job *wanted;  /* what was asked for and is not answered; NULL: nothing */
    struct job *running; /* what the worker has: one of these, one that came to nothing, a look */
    uint64_t running_since_ms; /* time_boot_ms() */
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
                                            .ima_log = &host->ima_log},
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
        status = task_do(job);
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
    bool was_connected = tpm_is_connected(job->host->tpm);

    job->failure[0] = '\0';
    attempt(job);
    /* Reset since the last task: a connection made anew tells it from a TPM in trouble. */
    if (job->is_trouble && was_connected) {
        job->failure[0] = '\0';
        attempt(job);
    }
}

/* --- health, on the loop --- */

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
    host->running_since_ms = time_boot_ms();
    if (worker_submit(host->worker, job_work, job_done, job) != STATUS_OK) {
        host->running = NULL;
        if (job->is_look) {
            job_free(job);
        }
        timer_start(host->retry, BACKOFF_MAX_MS);
    }
}

static void job_done(void *argument)
{
    struct job *job = argument;
    struct host *host = job->host;
    bool is_restless = job->report.status == STATUS_BUSY;

    host->running = NULL;
    timer_stop(host->silence);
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
    host_ill(argument, "it does not answer",
             "check whether it hangs; this program continues when it answers");
}

static void on_deadline(void *argument)
{
    struct host *host = argument;
    bool is_restless = host->wanted != host->running && host->wanted->report.status == STATUS_BUSY;

    /* The task may have had little time: that it is late says nothing of the TPM yet. */
    if (host->running) {
        uint64_t silence_ms = time_boot_ms() - host->running_since_ms;

        if (silence_ms >= SILENCE_MS_MAX) {
            on_silence(host);
        } else {
            timer_start(host->silence, SILENCE_MS_MAX - silence_ms);
        }
    }
    wanted_end(host, is_restless ? STATUS_BUSY : STATUS_TIMEOUT);
}

enum status host_submit(struct host *host, const struct host_task *task, host_done done,
                        void *argument)
{
    OWN(job) struct job *job = NULL;
    uint64_t now_ms = time_boot_ms(), left_ms;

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
    wanted_end(host, STATUS_CLOSED);
    host->wanted = TAKE(job);
    left_ms = task->deadline_ms > now_ms ? task->deadline_ms - now_ms : 0;
    timer_start(host->deadline, left_ms < DEADLINE_MS_MAX ? left_ms : DEADLINE_MS_MAX);
    host_go_on(host);
    return STATUS_OK;
}

enum status host_send(struct host *host, const struct host_work *errand, host_done done,
                      void *argument)
{
    struct job **last = &host->errands, *job;

    if (host->is_closing) {
        return STATUS_CLOSED;
    }
    job = calloc(1, sizeof *job);
    if (!job) {
        return STATUS_NO_MEMORY;
    }
    job->host = host;
    job->task.work = *errand;
    job->done = done;
    job->argument = argument;
    while (*last) {
        last = &(*last)->next;
    }
    *last = job;
    host_go_on(host);
    return STATUS_OK;
}

void host_forget(struct host *host, const void *argument)
{
    /* The TPM goes on with it: whether it is in trouble is found out all the same. */
    if (host->wanted && host->wanted->argument == argument) {
        host->wanted->done = NULL;
    }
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
    status = tpm_boot(host->tpm, &host->boot);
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
    worker_close(host->worker);
    while (host->errands) {
        errand_end(host, &(struct host_report){.status = STATUS_CLOSED});
    }
    host_free(host);
}
