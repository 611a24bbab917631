#include "nodeagent/migration/disk_transfers.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_message.h"
#include "nodeagent/migration/disk_stream.h"

#include <stdio.h>
#include <stdlib.h>

struct disk_transfers {
    struct disk_transfers_config config;
};

struct attempt {
    struct disk_job job;
    struct disk_transfers_config config;
    struct disk_stream stream;
    char address[ADDRESS_TEXT_SIZE]; /* of the destination; empty if that is this node */
    struct migration_expected expected;
    bool is_expected, is_done;
};

static bool is_source(const struct attempt *attempt)
{
    return attempt->address[0] != '\0';
}

/* --- reports --- */

static void failure_report(const struct uplink *uplink, const struct disk_task *task,
                           const char *why, bool may_retry)
{
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    log_event(LOG_WARNING, "disk-transfer-failed", "disk=%s detail=\"%s\"",
              hex_short(digest_view(&task->place.disk)).text, why);
    transfer.may_retry = may_retry;
    report.transfer = &transfer;
    report.detail = protobuf_string(why);
    uplink_report(uplink, &task->place.disk, task->generation, &report);
}

static void state_report(const struct attempt *attempt)
{
    const struct disk_stream *stream = &attempt->stream;
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (attempt->is_expected) {
        transfer.address = protobuf_string(attempt->config.address);
        transfer.secret = protobuf_data(secret_view(&stream->secret));
    }
    transfer.arrived = attempt->is_done && !is_source(attempt);
    report.transfer = &transfer;
    report.copied_size = atomic_load(&stream->copying.copied_size);
    report.copy_size = max_u64(report.copied_size, atomic_load(&stream->copying.size));
    if (is_source(attempt) || attempt->is_expected || attempt->is_done) {
        uplink_report(attempt->job.uplink, &stream->place.disk, stream->generation, &report);
    }
}

static void attempt_report(struct disk_job *job, enum disk_job_outcome outcome)
{
    struct attempt *attempt = (struct attempt *)job;
    char why[RECORD_DETAIL_SIZE];

    attempt->is_done |= outcome == DISK_JOB_DONE;
    if (outcome == DISK_JOB_RUNNING || outcome == DISK_JOB_DONE) {
        state_report(attempt);
    } else if (outcome == DISK_JOB_INTERRUPTED) {
        failure_report(job->uplink, &job->task,
                       "the connection to the migration port of the VM's node failed", true);
    } else if (job->status == STATUS_UNTRUSTED) {
        failure_report(job->uplink, &job->task, "its data was changed between the two nodes", true);
    } else {
        (void)snprintf(why, sizeof why, "%s its files: %.110s",
                       is_source(attempt) ? "its node cannot read" : "the VM's node cannot store",
                       job->status == STATUS_REFUSED ? job->refusal.detail
                                                     : status_text(job->status));
        failure_report(job->uplink, &job->task, why, false);
    }
}

/* --- copying --- */

static enum status attempt_work(struct disk_job *job)
{
    struct attempt *attempt = (struct attempt *)job;
    enum status status = STATUS_CLOSED;

    if (!is_source(attempt)) {
        status = disk_stream_receive(&attempt->stream, &job->refusal);
    } else if (disk_stream_connect(&attempt->stream, attempt->address) == STATUS_OK) {
        status = disk_stream_send(&attempt->stream, &job->refusal);
    }
    fd_close(&attempt->stream.socket);
    return status;
}

static void copy_start(struct attempt *attempt)
{
    const struct uplink *uplink = attempt->job.uplink;
    const struct disk_task task = attempt->job.task;

    if (disk_job_run(&attempt->job) != DISK_JOB_STARTED) {
        failure_report(uplink, &task, "a node cannot start a thread", true);
    }
}

/* --- waiting for the source --- */

static enum status refuse_session(UNUSED void *argument, UNUSED struct view certificate,
                                  struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_ORDER, "no migration from that node is expected");
}

static void on_channel(void *argument, UNUSED enum migration_channel channel, int fd)
{
    struct attempt *attempt = argument;

    migration_port_forget(attempt->config.port, &attempt->expected);
    attempt->is_expected = false;
    attempt->stream.socket = fd;
    copy_start(attempt);
}

static void on_dropped(void *argument, UNUSED const char *reason)
{
    struct attempt *attempt = argument;

    attempt->is_expected = false;
    atomic_store(&attempt->job.is_cancelled, true);
}

static enum status source_expect(struct attempt *attempt)
{
    TRY(secret_new(DISK_STREAM_SECRET_SIZE, &attempt->stream.secret));
    entropy_fill(attempt->stream.secret.data, DISK_STREAM_SECRET_SIZE);
    attempt->expected =
        (struct migration_expected){.verify = refuse_session,
                                    .on_channel = on_channel,
                                    .on_dropped = on_dropped,
                                    .argument = attempt,
                                    .has_token[CHANNEL_DISK] = true,
                                    .tokens[CHANNEL_DISK] = disk_stream_token(&attempt->stream)};
    /* The port needs only a number that no migration has. */
    entropy_fill(&attempt->expected.migration, sizeof attempt->expected.migration);
    TRY(migration_port_expect(attempt->config.port, &attempt->expected));
    attempt->is_expected = true;
    state_report(attempt);
    return STATUS_OK;
}

/* --- attempts --- */

static bool attempt_is_repeated_by(const struct disk_job *job, const struct disk_job *order)
{
    const struct attempt *attempt = (const struct attempt *)job;
    const struct attempt *next = (const struct attempt *)order;

    return job->task.generation == order->task.generation &&
           (!is_source(next) ||
            (!attempt->is_done && secret_equal(secret_view(&next->stream.secret),
                                               secret_view(&attempt->stream.secret))));
}

static void attempt_release(struct disk_job *job)
{
    struct attempt *attempt = (struct attempt *)job;

    if (attempt->is_expected) {
        migration_port_forget(attempt->config.port, &attempt->expected);
    }
    fd_close(&attempt->stream.socket);
    secret_free(&attempt->stream.secret);
}

static void attempt_begin(const struct disk_transfers_config *config, const struct disk_task *task,
                          const char *address, struct secret secret)
{
    static const struct disk_job_calls calls = {sizeof(struct attempt), attempt_work,
                                                attempt_report, attempt_is_repeated_by,
                                                attempt_release};
    struct disk_jobs *jobs = disk_service_jobs(config->disks);
    struct attempt *attempt = disk_job_new(jobs, DISK_JOB_TRANSFER, task, &calls, NULL);
    enum disk_job_start start;

    attempt->config = *config;
    attempt->stream = (struct disk_stream){.place = task->place,
                                           .order = task->order,
                                           .generation = task->generation,
                                           .secret = secret,
                                           .copying.is_cancelled = &attempt->job.is_cancelled,
                                           .socket = -1};
    (void)snprintf(attempt->address, sizeof attempt->address, "%s", address);
    start = disk_job_admit(&attempt->job);
    if (start == DISK_JOB_BLOCKED && !disk_jobs_find(jobs, &task->place.disk, DISK_JOB_TRANSFER)) {
        failure_report(config->uplink, task, "its files are still in use", true);
    } else if (start == DISK_JOB_NO_ROOM) {
        failure_report(config->uplink, task, "a node is moving too many other disks", true);
    } else if (start == DISK_JOB_STARTED && *address) {
        copy_start(attempt);
    } else if (start == DISK_JOB_STARTED && source_expect(attempt) != STATUS_OK) {
        failure_report(config->uplink, task, "the VM's node expects too many migrations", true);
        atomic_store(&attempt->job.is_cancelled, true);
    }
}

void disk_transfers_command(struct disk_transfers *transfers, const struct digest *disk,
                            const Tccp__VmCommand *command)
{
    const struct disk_transfers_config *config = &transfers->config;
    const Tccp__DiskTransfer *peer = command->transfer;
    struct disk_task task = {.place = {.storage = config->storage, .disk = *disk},
                             .generation = command->generation};
    OWN(secret) struct secret secret = {0};

    if (!config->storage || !disk_order_of_message(command->disk, &task.order) ||
        (peer && (!peer->address[0] || peer->secret.len != DISK_STREAM_SECRET_SIZE ||
                  secret_copy(protobuf_view(peer->secret), &secret) != STATUS_OK))) {
        failure_report(config->uplink, &task, "a node cannot carry out the coordinator's command",
                       false);
    } else if (disk_is_held(config->disks, disk)) {
        failure_report(config->uplink, &task, "its files are still in use", true);
    } else if (!peer && !config->port) {
        failure_report(config->uplink, &task,
                       "the operator has given the VM's node no migration-address", false);
    } else {
        attempt_begin(config, &task, peer ? peer->address : "", TAKE(secret));
    }
}

struct disk_transfers *disk_transfers_new(const struct disk_transfers_config *config)
{
    struct disk_transfers *transfers = malloc(sizeof *transfers);

    ASSERT(transfers);
    transfers->config = *config;
    return transfers;
}

void disk_transfers_free(struct disk_transfers *transfers)
{
    free(transfers);
}
