#include "nodeagent/migration/disk_transfers.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/table.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/transport/timer.h"
#include "nodeagent/migration/disk_stream.h"

#include <stdlib.h>

enum { TICK_MS = 250, FORGET_AFTER_MS = 30000, ATTEMPT_COUNT_MAX = 32 };

struct disk_transfers {
    struct disk_transfers_config config;
    struct table attempts;
    struct timer *timer;
};

enum attempt_phase { ATTEMPT_FAILED, ATTEMPT_EXPECTING, ATTEMPT_COPYING, ATTEMPT_DONE };

struct attempt {
    struct disk_stream stream; /* key: its place's disk */
    struct disk_transfers *transfers;
    enum attempt_phase phase;
    uint64_t registration, commanded_ms;
    char address[ADDRESS_TEXT_SIZE]; /* of the destination; empty if that is this node */
    struct migration_expected expected;
    struct worker *worker;
    atomic_bool is_cancelled;
    /* The thread owns these while it copies. */
    enum status status;
    struct refusal refusal;
};

static bool is_source(const struct attempt *attempt)
{
    return attempt->address[0] != '\0';
}

/* --- reports --- */

static void report_send(const struct attempt *attempt, Tccp__DiskTransfer *transfer,
                        const char *failure)
{
    const struct disk_stream *stream = &attempt->stream;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.transfer = transfer;
    report.detail = protobuf_string(failure);
    report.copied_size = atomic_load(&stream->copying.copied_size);
    report.copy_size = max_u64(report.copied_size, atomic_load(&stream->copying.size));
    uplink_report(attempt->transfers->config.uplink, &stream->place.disk, stream->generation,
                  &report);
}

static void attempt_report(const struct attempt *attempt)
{
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;

    if (attempt->phase == ATTEMPT_EXPECTING) {
        transfer.address = protobuf_string(attempt->transfers->config.address);
        transfer.secret = protobuf_data(secret_view(&attempt->stream.secret));
    }
    transfer.arrived = attempt->phase == ATTEMPT_DONE && !is_source(attempt);
    report_send(attempt, &transfer, "");
}

static void attempt_fail(struct attempt *attempt, const char *why, bool may_retry)
{
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;

    log_event(LOG_WARNING, "disk-transfer-failed", "disk=%s detail=\"%s\"",
              hex_short(digest_view(&attempt->stream.place.disk)).text, why);
    attempt->phase = ATTEMPT_FAILED;
    transfer.may_retry = may_retry;
    report_send(attempt, &transfer, why);
}

/* --- copying --- */

static void copy_work(void *argument)
{
    struct attempt *attempt = argument;

    if (!is_source(attempt)) {
        attempt->status = disk_stream_receive(&attempt->stream, &attempt->refusal);
    } else if (disk_stream_connect(&attempt->stream, attempt->address) == STATUS_OK) {
        attempt->status = disk_stream_send(&attempt->stream, &attempt->refusal);
    }
}

static void copy_done(void *argument)
{
    struct attempt *attempt = argument;
    char why[RECORD_DETAIL_SIZE];

    fd_close(&attempt->stream.socket);
    if (atomic_load(&attempt->is_cancelled)) {
        attempt->phase = ATTEMPT_FAILED;
    } else if (attempt->status == STATUS_OK) {
        attempt->phase = ATTEMPT_DONE;
        attempt_report(attempt);
    } else if (attempt->status == STATUS_CLOSED) {
        attempt_fail(attempt, "the connection to the migration port of the VM's node failed", true);
    } else if (attempt->status == STATUS_UNTRUSTED) {
        attempt_fail(attempt, "its data was changed between the two nodes", true);
    } else {
        (void)snprintf(why, sizeof why, "%s its files: %.110s",
                       is_source(attempt) ? "its node cannot read" : "the VM's node cannot store",
                       attempt->status == STATUS_REFUSED ? attempt->refusal.detail
                                                         : status_text(attempt->status));
        attempt_fail(attempt, why, false);
    }
}

static void copy_start(struct attempt *attempt)
{
    attempt->phase = ATTEMPT_COPYING;
    attempt->status = STATUS_CLOSED;
    if (worker_open(attempt->transfers->config.loop, 1, 1, &attempt->worker) != STATUS_OK ||
        worker_submit(attempt->worker, copy_work, copy_done, attempt) != STATUS_OK) {
        attempt_fail(attempt, "a node cannot start a thread", true);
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

    migration_port_forget(attempt->transfers->config.port, &attempt->expected);
    attempt->stream.socket = fd;
    copy_start(attempt);
}

static void on_dropped(void *argument, UNUSED const char *reason)
{
    ((struct attempt *)argument)->phase = ATTEMPT_FAILED;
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
    TRY(migration_port_expect(attempt->transfers->config.port, &attempt->expected));
    attempt->phase = ATTEMPT_EXPECTING;
    attempt_report(attempt);
    return STATUS_OK;
}

/* --- attempts --- */

static void attempt_free(struct attempt *attempt)
{
    atomic_store(&attempt->is_cancelled, true);
    worker_close(attempt->worker);
    if (attempt->phase == ATTEMPT_EXPECTING) {
        migration_port_forget(attempt->transfers->config.port, &attempt->expected);
    }
    (void)table_remove(&attempt->transfers->attempts, &attempt->stream.place.disk);
    fd_close(&attempt->stream.socket);
    secret_free(&attempt->stream.secret);
    free(attempt);
}

bool disk_transfers_cancel(struct disk_transfers *transfers, const struct digest *disk)
{
    struct attempt *attempt = table_find(&transfers->attempts, disk);

    if (attempt && attempt->phase == ATTEMPT_COPYING) {
        atomic_store(&attempt->is_cancelled, true);
        return false;
    }
    if (attempt) {
        attempt_free(attempt);
    }
    return true;
}

static uint64_t registration_of(const struct disk_transfers *transfers)
{
    struct registrant_identity identity;

    return uplink_identity(transfers->config.uplink, &identity) == STATUS_OK
               ? identity.registration_id
               : 0;
}

static void on_tick(void *argument)
{
    struct disk_transfers *transfers = argument;
    struct attempt *attempt;
    size_t cursor = 0;

    while ((attempt = table_next(&transfers->attempts, &cursor))) {
        const bool is_copying = attempt->phase == ATTEMPT_COPYING;

        if (attempt->registration != registration_of(transfers) ||
            (!is_copying && time_boot_ms() - attempt->commanded_ms > FORGET_AFTER_MS)) {
            (void)disk_transfers_cancel(transfers, &attempt->stream.place.disk);
        } else if (is_copying && is_source(attempt)) {
            attempt_report(attempt);
        }
    }
    if (transfers->attempts.count > 0) {
        timer_start(transfers->timer, TICK_MS);
    }
}

static size_t active_count(const struct disk_transfers *transfers)
{
    const struct attempt *attempt;
    size_t cursor = 0, count = 0;

    while ((attempt = table_next(&transfers->attempts, &cursor))) {
        count += attempt->phase == ATTEMPT_EXPECTING || attempt->phase == ATTEMPT_COPYING;
    }
    return count;
}

static void attempt_begin(struct attempt *attempt, const Tccp__VmCommand *command)
{
    const struct disk_transfers_config *config = &attempt->transfers->config;
    const Tccp__DiskTransfer *peer = command->transfer;
    struct disk_stream *stream = &attempt->stream;

    if (!config->storage || !disk_order_of_message(command->disk, &stream->order) ||
        (peer && (!peer->address[0] || peer->secret.len != DISK_STREAM_SECRET_SIZE ||
                  secret_copy(protobuf_view(peer->secret), &stream->secret) != STATUS_OK))) {
        attempt_fail(attempt, "a node cannot carry out the coordinator's command", false);
    } else if (!disk_service_claim_detached(config->disks, &stream->place.disk)) {
        attempt_fail(attempt, "its files are still in use", true);
    } else if (active_count(attempt->transfers) >= ATTEMPT_COUNT_MAX) {
        attempt_fail(attempt, "a node is moving too many other disks", true);
    } else if (peer) {
        (void)snprintf(attempt->address, sizeof attempt->address, "%s", peer->address);
        copy_start(attempt);
    } else if (!config->port) {
        attempt_fail(attempt, "the operator has given the VM's node no migration-address", false);
    } else if (source_expect(attempt) != STATUS_OK) {
        attempt_fail(attempt, "the VM's node expects too many migrations", true);
    }
}

static bool is_repeated(const struct attempt *attempt, const Tccp__VmCommand *command)
{
    return attempt->phase != ATTEMPT_FAILED && attempt->stream.generation == command->generation &&
           (!command->transfer || (attempt->phase == ATTEMPT_COPYING &&
                                   secret_equal(protobuf_view(command->transfer->secret),
                                                secret_view(&attempt->stream.secret))));
}

void disk_transfers_command(struct disk_transfers *transfers, const struct digest *disk,
                            const Tccp__VmCommand *command)
{
    struct attempt *attempt = table_find(&transfers->attempts, disk);

    if (attempt && is_repeated(attempt, command)) {
        attempt->commanded_ms = time_boot_ms();
        attempt_report(attempt);
        return;
    }
    if (!disk_transfers_cancel(transfers, disk)) {
        return;
    }
    attempt = malloc(sizeof *attempt);
    ASSERT(attempt);
    *attempt = (struct attempt){.stream = {.place = {transfers->config.storage, *disk},
                                           .generation = command->generation,
                                           .copying.is_cancelled = &attempt->is_cancelled,
                                           .socket = -1},
                                .transfers = transfers,
                                .registration = registration_of(transfers),
                                .commanded_ms = time_boot_ms()};
    table_insert(&transfers->attempts, attempt);
    timer_start(transfers->timer, 0);
    attempt_begin(attempt, command);
}

struct disk_transfers *disk_transfers_new(const struct disk_transfers_config *config)
{
    struct disk_transfers *transfers = calloc(1, sizeof *transfers);

    ASSERT(transfers);
    transfers->config = *config;
    TABLE_INIT(&transfers->attempts, struct attempt, stream.place.disk);
    ASSERT(timer_new(config->loop, on_tick, transfers, &transfers->timer) == STATUS_OK);
    return transfers;
}

void disk_transfers_free(struct disk_transfers *transfers)
{
    struct attempt *attempt;

    if (!transfers) {
        return;
    }
    while ((attempt = table_first(&transfers->attempts))) {
        attempt_free(attempt);
    }
    timer_free(transfers->timer);
    table_free(&transfers->attempts);
    free(transfers);
}
