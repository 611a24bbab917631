#include "nodeagent/migration/migrator.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/migration/migration_report.h"
#include "lib/protocol/migration/migration_session.h"
#include "lib/protocol/vm/launch_policy.h"
#include "lib/transport/timer.h"
#include "nodeagent/disk/disk_move.h"
#include "nodeagent/migration/migration.h"
#include "nodeagent/migration/migration_link.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* From the ticket on; kept until the next one, so that a repeated ticket is answered as the first
 * was. */
struct vm_move {
    struct migration_ticket ticket;
    enum migration_side side;
    struct scope scope;
    uint64_t until_ms;           /* when the ticket's lifetime is over, unless it comes again */
    struct migration_link *link; /* to the other agent */
    struct migration *migration; /* QEMU to QEMU */
    struct disk_move *disk_move; /* store to store */
    /* The memory's channel and key, from the link until QEMU has them; else -1 and empty. */
    int memory_fd;
    struct secret memory_key;
    struct digest session; /* zeroes: there is none yet */
    /* The states in which the source's stores have released its persistent disks. */
    struct disk_state disk;
    struct second_disk_states second_disks;
    unsigned releases_asked;
    uint32_t max_pause_ms; /* 0: the leader is of a release that knows neither this nor progress */
    bool is_complete;      /* this side is frozen, with all of the state */
    bool has_resumed;      /* the guest has run here since then */
    bool is_over;          /* nothing more is done for it */
    char failure[MIGRATION_REASON_SIZE]; /* why nothing comes of it; "" */
};

struct migrator {
    struct migrator_config config;
    struct vm_record *record; /* config.record, which nearly every function reads */
    struct vm_move *move;     /* NULL: the VM has taken part in none */
    struct secret vm_subkey;  /* K_M; empty until this agent has had an order for the VM */
    unsigned vm_format;
};

static struct migrating_vm vm_of(const struct migrator *migrator)
{
    return migrator->config.describe(migrator->config.argument);
}

static void emit(const struct migrator *migrator, enum migrator_event event, const char *detail)
{
    migrator->config.on_event(migrator->config.argument, event, detail);
}

/* Its disks have to be copied. */
static bool has_local_disk(const struct migrator *migrator)
{
    return disk_set_local_slots(vm_of(migrator).disks) != 0;
}

static void log_move(const struct migrator *migrator, enum log_level level, const char *event,
                     const char *detail)
{
    log_event(level, event, "vm=%s migration=%" PRIu64 " side=%s detail=\"%s\"",
              hex_short(digest_view(&migrator->record->vm)).text, migrator->move->ticket.migration,
              migrator->move->side == SIDE_SOURCE ? "source" : "destination", detail);
}

/* --- what the coordinator is told --- */

static enum status make_report(const struct migrator *migrator,
                               const struct registrant_identity *identity, struct bytes *ret_report)
{
    const struct vm_move *move = migrator->move;
    struct signer signer = signer_of_key(identity->tk_sign);
    const struct migration_report report = {
        .side = move->side,
        .migration = move->ticket.migration,
        .vm = migrator->record->vm,
        .generation = move->ticket.generation,
        .session = move->session,
        .configuration = vm_of(migrator).configuration,
        .disk = move->disk,
        .second_disks = move->second_disks,
    };

    return migration_report_make(&report, &identity->scope, &signer, ret_report);
}

/* That this side is complete, or that nothing comes of it: again with every ticket. */
static void move_report(struct migrator *migrator)
{
    const struct migrator_config *config = &migrator->config;
    const struct vm_move *move = migrator->move;
    struct registrant_identity identity;
    OWN(bytes) struct bytes report = {0};

    if (move->failure[0]) {
        config->report_failure(config->argument, move->ticket.generation, move->failure);
    } else if (move->is_complete && uplink_identity(config->uplink, &identity) == STATUS_OK &&
               make_report(migrator, &identity, &report) == STATUS_OK) {
        uplink_send(config->uplink, TCCP__NODE_MESSAGE_KIND__MIGRATION_REPORT, bytes_view(&report));
    }
}

/* --- its end --- */

bool migrator_is_active(const struct migrator *migrator)
{
    return migrator->move && !migrator->move->is_over && !migrator->move->is_complete;
}

static void memory_channel_close(struct vm_move *move)
{
    fd_close(&move->memory_fd);
    secret_free(&move->memory_key);
}

static void move_close(struct vm_move *move)
{
    memory_channel_close(move);
    disk_move_end(TAKE(move->disk_move));
    migration_free(TAKE(move->migration));
    migration_link_close(TAKE(move->link));
}

static void move_end(struct migrator *migrator)
{
    move_close(migrator->move);
    migrator->move->is_over = true;
}

static void move_free(struct migrator *migrator)
{
    if (migrator->move) {
        move_close(migrator->move);
        free(TAKE(migrator->move));
    }
}

struct migrator *migrator_new(const struct migrator_config *config)
{
    struct migrator *migrator = malloc(sizeof *migrator);

    ASSERT(migrator);
    *migrator = (struct migrator){.config = *config, .record = config->record};
    return migrator;
}

void migrator_free(struct migrator *migrator)
{
    move_free(migrator);
    secret_free(&migrator->vm_subkey);
    free(migrator);
}

enum status migrator_set_key(struct migrator *migrator, struct view vm_key, unsigned vm_format)
{
    /* Neither ever changes, and a link may be using the subkey. */
    if (migrator->vm_subkey.size > 0) {
        return STATUS_OK;
    }
    migrator->vm_format = vm_format;
    return migration_vm_subkey(vm_key, &migrator->record->vm, &migrator->vm_subkey);
}

void migrator_drop(struct migrator *migrator)
{
    struct vm_move *move = migrator ? migrator->move : NULL;

    if (migrator) {
        secret_free(&migrator->vm_subkey);
    }
    if (!move) {
        return;
    }
    move_close(move);
    /* A state that is complete lives on at the destination, whatever becomes of the source; and
     * nowhere else. */
    move->is_complete &= move->side == SIDE_SOURCE;
    if (!move->is_over && !move->is_complete && !move->failure[0]) {
        (void)snprintf(move->failure, sizeof move->failure, "%s", migrator->record->detail);
        move_report(migrator);
    }
}

/* The source has the VM still, or the coordinator decides that nobody has. */
static void move_fail(struct migrator *migrator, const char *reason)
{
    struct vm_move *move = migrator->move;

    if (move->failure[0]) {
        return;
    }
    (void)snprintf(move->failure, sizeof move->failure, "%s", reason[0] ? reason : "it failed");
    log_move(migrator, LOG_WARNING, "migration-failed", move->failure);
    move_end(migrator);
    if (move->side == SIDE_DESTINATION) {
        emit(migrator, MIGRATOR_FAILED, move->failure);
    } else {
        move_report(migrator);
    }
}

void migrator_stop(struct migrator *migrator, const char *reason)
{
    struct vm_move *move = migrator->move;

    if (move && move->migration) {
        migration_stop(move->migration, reason);
    } else if (move) {
        move_end(migrator);
    }
}

void migrator_on_event(struct migrator *migrator, const char *name, const struct qmp_value *data)
{
    struct vm_move *move = migrator->move;

    if (move && move->migration) {
        migration_on_event(move->migration, name, data);
    } else if (move && move->is_complete && !move->has_resumed && strcmp(name, "RESUME") == 0) {
        move->has_resumed = true;
        log_move(migrator, LOG_INFO, "migration-resumes", "");
    }
}

void migrator_on_gone(struct migrator *migrator)
{
    if (migrator->move && migrator->move->migration) {
        migration_on_gone(migrator->move->migration);
    }
}

/* --- the transfer --- */

static void move_completed(struct migrator *migrator)
{
    migrator->move->is_complete = true;
    log_move(migrator, LOG_NOTICE, "migration-complete", "frozen, until the coordinator decides");
    move_report(migrator);
}

static void on_released(void *argument, const struct digest *disk, const struct disk_answer *answer)
{
    struct migrator *migrator = argument;
    struct vm_move *move = migrator->move;

    /* Aborted meanwhile: the store hears of that with the next grant, before a next ticket. */
    if (move->is_over || move->failure[0]) {
        return;
    }
    if (answer->status != STATUS_OK) {
        char reason[MIGRATION_REASON_SIZE];

        (void)snprintf(reason, sizeof reason, "its disk could not be handed over: %s",
                       disk_answer_problem(answer));
        move_fail(migrator, reason);
        return;
    }
    if (has_local_disk(migrator) && answer->copy.state != DISK_COPY_ARRIVED) {
        move_fail(migrator, disk_move_failure_text(SIDE_SOURCE, answer->copy.failure));
        return;
    }
    if (!digest_equal(disk, &migrator->record->vm)) {
        move->second_disks.at[move->second_disks.count++] =
            (struct second_disk_state){*disk, answer->state};
    } else {
        move->disk = answer->state;
    }
    if (--move->releases_asked == 0) {
        disk_move_end(TAKE(move->disk_move));
        move_completed(migrator);
    }
}

/* The destination accepts a persistent disk in just the state in which the source has left it. Of a
 * local one the release also waits until the destination has all of it, durably. */
static void source_completed(struct migrator *migrator)
{
    migration_link_finish_log(migrator->move->link);
    if (!vm_of(migrator).disks) {
        move_completed(migrator);
        return;
    }
    migrator->move->releases_asked = disk_set_release(vm_of(migrator).disks, on_released, migrator);
    if (migrator->move->releases_asked == 0) {
        move_fail(migrator, "the source's tccp-disk has ended");
    }
}

static void source_finished(struct migrator *migrator, const struct migration_result *result)
{
    /* QEMU does not say so if it has failed to flush a disk. */
    const char *problem = disk_set_problem(vm_of(migrator).disks);

    switch (result->outcome) {
    case MIGRATION_RUNS_ON:
        (void)record_move(migrator->record, RECORD_KEPT);
        move_fail(migrator, result->reason);
        break;
    case MIGRATION_FROZEN:
        emit(migrator, MIGRATOR_FROZEN, "");
        (void)record_move(migrator->record, RECORD_FROZEN);
        if (result->is_complete) {
            source_completed(migrator);
        } else {
            move_fail(migrator, problem ?: result->reason);
        }
        break;
    case MIGRATION_LOADED:
    case MIGRATION_LOST:
        /* That QEMU has ended is told by itself. */
        move_fail(migrator, result->reason);
        return;
    }
    emit(migrator, MIGRATOR_MAY_RUN, "");
}

static void destination_finished(struct migrator *migrator, const struct migration_result *result)
{
    if (result->outcome == MIGRATION_LOADED && record_move(migrator->record, RECORD_COMPLETED)) {
        move_completed(migrator);
    } else {
        move_fail(migrator, result->reason);
    }
}

static void on_finished(void *argument, const struct migration_result *result)
{
    struct migrator *migrator = argument;
    char reason[MIGRATION_REASON_SIZE];
    struct migration_result kept = *result;

    /* It belongs to the migration. */
    (void)snprintf(reason, sizeof reason, "%s", result->reason);
    kept.reason = reason;
    migration_free(TAKE(migrator->move->migration));
    if (migrator->move->side == SIDE_SOURCE) {
        source_finished(migrator, &kept);
    } else {
        destination_finished(migrator, &kept);
    }
}

static void on_progress(void *argument, const struct convergence *progress, bool is_paused)
{
    const struct migrator *migrator = argument;
    const struct vm_move *move = migrator->move;
    Tccp__MigrationProgress message = TCCP__MIGRATION_PROGRESS__INIT;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    if (move->max_pause_ms == 0) {
        return;
    }
    message.migration = move->ticket.migration;
    message.memory_size = progress->sample.memory_size;
    message.sent_size = progress->sample.sent_size;
    message.remaining_size = progress->sample.remaining_size;
    message.bytes_per_s = progress->bytes_per_s;
    message.pass = progress->sample.pass;
    message.throttle_percent = progress->sample.throttle_percent;
    message.allowed_pause_ms = progress->limits.pause_ms;
    message.paused = is_paused;
    report.event = TCCP__VM_EVENT__VM_EVENT_MIGRATING;
    report.progress = &message;
    uplink_report(migrator->config.uplink, &migrator->record->vm, move->ticket.generation, &report);
}

static void on_giving_up(void *argument, const char *reason)
{
    const struct migrator *migrator = argument;

    migrator->config.report_failure(migrator->config.argument, migrator->move->ticket.generation,
                                    reason);
}

static enum status transfer_start(struct migrator *migrator)
{
    struct vm_move *move = migrator->move;
    const uint64_t now_ms = time_boot_ms();
    const struct migration_request request = {
        .side = move->side,
        .vm = migrator->config.qemu->handle,
        .launcher = migrator->config.launcher,
        .vm_id = migrator->record->vm,
        .socket_fd = move->memory_fd,
        .key = secret_view(&move->memory_key),
        .secrets_fd = vm_of(migrator).secrets_fd,
        .lifetime_ms = move->until_ms > now_ms ? move->until_ms - now_ms : 0,
        .stops_first = !vm_tracks_memory(migrator->config.qemu->handle),
        .max_pause_ms = move->max_pause_ms ? move->max_pause_ms : POLICY_PAUSE_MS_MAX,
        .disk_keys = migrator->config.disk_keys(migrator->config.argument),
        .on_progress = on_progress,
        .on_giving_up = on_giving_up,
    };

    return migration_start(migrator->config.loop, &request, on_finished, migrator,
                           &move->migration);
}

static void memory_begin(struct migrator *migrator)
{
    struct vm_move *move = migrator->move;
    enum status status = STATUS_CONFLICT;

    if (move->side == SIDE_DESTINATION ? migrator->record->state == RECORD_INCOMING
                                       : record_move(migrator->record, RECORD_LEAVES)) {
        status = transfer_start(migrator);
        if (status != STATUS_OK && move->side == SIDE_SOURCE) {
            (void)record_move(migrator->record, RECORD_KEPT);
        }
    }
    memory_channel_close(move);
    if (status != STATUS_OK) {
        move_fail(migrator, status_text(status));
        return;
    }
    log_move(migrator, LOG_NOTICE, "migration-begins", "");
}

/* --- local disks --- */

/* Until here the guest was left alone, and it may be in the middle of something. */
static void on_disk_in_step(void *argument)
{
    struct migrator *migrator = argument;

    if (migrator->move->memory_fd >= 0 && migrator->record->state == RECORD_RUNNING &&
        !vm_of(migrator).is_rebooting) {
        memory_begin(migrator);
    }
}

static void on_disk_failed(void *argument, const char *reason)
{
    struct migrator *migrator = argument;
    struct vm_move *move = migrator->move;

    disk_move_end(TAKE(move->disk_move));
    if (move->migration) {
        migration_stop(move->migration, reason);
    } else if (!move->is_complete) {
        move_fail(migrator, reason);
    }
    /* A destination that has reported leaves it to the source, whose release fails too. */
}

static int disk_channel_take(void *argument, unsigned slot)
{
    const struct migrator *migrator = argument;

    return migration_link_take_disk_channel(migrator->move->link, slot);
}

static enum status disk_begin(struct migrator *migrator, struct view secret)
{
    struct vm_move *move = migrator->move;
    const struct disk_move_config config = {.set = vm_of(migrator).disks,
                                            .side = move->side,
                                            .generation = move->ticket.generation,
                                            .take_channel = disk_channel_take,
                                            .on_in_step = on_disk_in_step,
                                            .on_failed = on_disk_failed,
                                            .argument = migrator};

    TRY(disk_move_start(&config, &move->scope, secret, &move->disk_move));
    log_move(migrator, LOG_NOTICE, "migration-copies-disk", "");
    return STATUS_OK;
}

/* --- the other agent --- */

/* A source with a local disk sends its memory when that is in step; the destination's QEMU waits
 * from the beginning. */
static void on_link_ready(void *argument, int channel_fd, struct view secret,
                          const struct digest *session)
{
    struct migrator *migrator = argument;
    struct vm_move *move = migrator->move;
    enum status status = migration_channel_key(&move->scope, secret, CHANNEL_MEMORY,
                                               SIDE_DESTINATION, &move->memory_key);

    move->session = *session;
    move->memory_fd = channel_fd;
    if (status == STATUS_OK && has_local_disk(migrator)) {
        status = disk_begin(migrator, secret);
    }
    if (status != STATUS_OK) {
        move_fail(migrator, status_text(status));
    } else if (!move->disk_move || move->side == SIDE_DESTINATION) {
        memory_begin(migrator);
    }
}

static void on_link_failed(void *argument, const char *reason)
{
    struct migrator *migrator = argument;
    struct vm_move *move = migrator->move;

    migration_link_close(TAKE(move->link));
    log_move(migrator, LOG_NOTICE, "migration-link-lost", reason);
    if (move->migration) {
        migration_stop(move->migration, reason);
    } else if (move->side == SIDE_SOURCE && !move->is_complete && !move->is_over) {
        move_fail(migrator, reason);
    }
    /* A destination expects the source again when the ticket comes again. */
}

static struct migration_link_config link_config(struct migrator *migrator,
                                                const struct registrant_identity *identity)
{
    return (struct migration_link_config){
        .loop = migrator->config.loop,
        .ticket = &migrator->move->ticket,
        .received_ms = migrator->move->until_ms - migrator->move->ticket.lifetime_ms,
        .scope = identity->scope,
        .tc_sign = identity->tc_sign,
        .vm_subkey = secret_view(&migrator->vm_subkey),
        .vm_format = migrator->vm_format,
        .certificate = identity->certificate,
        .tk_sign = identity->tk_sign,
        .console = vm_of(migrator).console,
        .disk_slots = disk_set_local_slots(vm_of(migrator).disks),
        .callbacks = {on_link_ready, on_link_failed},
        .argument = migrator,
    };
}

static void send_ready(struct migrator *migrator)
{
    Tccp__MigrationReady message = TCCP__MIGRATION_READY__INIT;

    message.migration = migrator->move->ticket.migration;
    message.address = protobuf_string(migrator->config.address);
    uplink_send_message(migrator->config.uplink, TCCP__NODE_MESSAGE_KIND__MIGRATION_READY,
                        &message.base, MIGRATION_READY_SIZE_MAX);
}

/* The destination's QEMU waits: the source may come. Again with every ticket, as long as it has
 * not. */
static void move_expect(struct migrator *migrator, const struct registrant_identity *identity)
{
    struct vm_move *move = migrator->move;
    struct migration_link_config config = link_config(migrator, identity);
    enum status status = STATUS_OK;

    if (migrator->record->state != RECORD_INCOMING || move->migration || move->is_over) {
        return;
    }
    if (!migrator->config.port) {
        move_fail(migrator, "this node takes no migrations: it has no migration-address");
        return;
    }
    if (!move->link) {
        status = migration_link_expect(migrator->config.port, &config, &move->link);
    }
    if (status != STATUS_OK) {
        move_fail(migrator, status_text(status));
    } else {
        send_ready(migrator);
    }
}

void migrator_expect(struct migrator *migrator)
{
    struct registrant_identity identity;

    if (record_move(migrator->record, RECORD_EXPECTED) && migrator->move &&
        uplink_identity(migrator->config.uplink, &identity) == STATUS_OK) {
        move_expect(migrator, &identity);
    }
}

/* --- tickets --- */

bool migrator_has_ticket(const struct migrator *migrator, uint64_t migration)
{
    return migrator->move && migrator->move->ticket.migration == migration;
}

/* A VM that a migration is to bring has an order that says so, and nothing else of it yet. */
static enum migration_side side_of(const struct migrator *migrator, uint64_t migration)
{
    if (migrator_has_ticket(migrator, migration)) {
        return migrator->move->side;
    }
    return migrator->record->migration != 0 && !migrator->record->is_whole ? SIDE_DESTINATION
                                                                           : SIDE_SOURCE;
}

static enum status check_ticket(const struct migrator *migrator, struct view payload,
                                uint64_t migration, const struct registrant_identity *identity,
                                const struct public_key *tc_sign,
                                struct migration_ticket *ret_ticket, struct refusal *ret_refusal)
{
    uint8_t point[P256_POINT_SIZE];
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct migration_expectation expectation = {
        .scope = identity->scope,
        .tc_sign = tc_sign,
        .side = side_of(migrator, migration),
        .node = identity->ek_name,
        .registration = identity->registration_id,
        .tk_kem = VIEW_OF_ARRAY(point),
        .vm = migrator->record->vm,
        .generation = migrator->record->generation,
        .migration =
            side_of(migrator, migration) == SIDE_DESTINATION ? migrator->record->migration : 0,
    };

    /* Its own generation may be what this node saw last. */
    if (migrator_has_ticket(migrator, migration)) {
        expectation.generation =
            migrator->move->ticket.generation - (expectation.side == SIDE_SOURCE ? 1 : 0);
    }
    TRY(private_key_public(identity->tk_sign, &tk_sign));
    expectation.tk_sign = public_key_spki(tk_sign);
    private_key_point(identity->tk_kem, point);
    return migration_ticket_check(payload, &expectation, ret_ticket, ret_refusal);
}

static void ticket_repeat(struct migrator *migrator, const struct migration_ticket *ticket,
                          const struct registrant_identity *identity)
{
    struct vm_move *move = migrator->move;

    if (!digest_equal(&move->ticket.digest, &ticket->digest)) {
        return;
    }
    move->until_ms = time_boot_ms() + ticket->lifetime_ms;
    /* A transfer takes as long as it takes: the coordinator sees whether there is progress. The
     * launcher of the first release cannot wait longer. */
    if ((move->disk_move || move->migration) && migrator->record->state == RECORD_INCOMING &&
        guest_format_has(launcher_client_guest_version(), FEATURE_SETUP)) {
        emit(migrator, MIGRATOR_PROLONG, "");
    }
    if (move->migration) {
        migration_extend(move->migration, ticket->lifetime_ms);
    } else if (move->side == SIDE_DESTINATION && !move->is_complete) {
        move_expect(migrator, identity);
    }
    move_report(migrator);
}

static void ticket_accept(struct migrator *migrator, const struct migration_ticket *ticket,
                          const struct registrant_identity *identity)
{
    const enum migration_side side = side_of(migrator, ticket->migration);
    const struct migrating_vm vm = vm_of(migrator);
    const char *obstacle = disk_set_migration_obstacle(vm.disks);
    struct vm_move *move;

    /* It comes again: QEMU's monitor may not be open yet, and a reboot or a disk's coming ends
     * here. */
    if (side == SIDE_SOURCE &&
        (migrator->record->state != RECORD_RUNNING || !migrator->config.qemu->is_ready ||
         vm.is_rebooting || vm.awaits_key || disk_set_is_busy(vm.disks))) {
        return;
    }
    disk_set_drop_snapshots(vm.disks);
    move_free(migrator);
    move = calloc(1, sizeof *move);
    ASSERT(move);
    migrator->move = move;
    move->ticket = *ticket;
    move->side = side;
    move->memory_fd = -1;
    move->scope = identity->scope;
    move->until_ms = time_boot_ms() + ticket->lifetime_ms;
    migrator->record->generation = ticket->generation;
    log_move(migrator, LOG_NOTICE, "migration-ticket", "");
    if (migrator->vm_subkey.size == 0 && !vm.awaits_key) {
        move_fail(migrator, "its agent has not received the VM's key: reload the node's launcher");
    } else if (side == SIDE_DESTINATION) {
        move_expect(migrator, identity);
    } else if (!vm.can_move) {
        move_fail(migrator,
                  "its disk is not in a directory that other nodes share (shared-directory)");
    } else if (obstacle) {
        move_fail(migrator, obstacle);
    }
}

void migrator_on_ticket(struct migrator *migrator, struct view payload, uint64_t migration,
                        const struct registrant_identity *identity,
                        const struct public_key *tc_sign)
{
    const struct vm_move *move = migrator->move;
    struct migration_ticket ticket;
    struct refusal refusal = {0};
    enum status status;

    if (migrator->record->state == RECORD_ENDING ||
        (migrator->record->state == RECORD_OVER && !migrator_has_ticket(migrator, migration))) {
        return;
    }
    status = check_ticket(migrator, payload, migration, identity, tc_sign, &ticket, &refusal);
    if (status != STATUS_OK) {
        log_vm_refusal("ticket-refused", &migrator->record->vm, status, &refusal);
    } else if (migrator_has_ticket(migrator, ticket.migration)) {
        ticket_repeat(migrator, &ticket, identity);
    } else if (!move || move->is_over || !move->migration) {
        ticket_accept(migrator, &ticket, identity);
    }
}

/* --- where the destination waits --- */

void migrator_on_ready(struct migrator *migrator, const Tccp__MigrationReady *ready,
                       const struct registrant_identity *identity)
{
    struct vm_move *move = migrator->move;
    const struct migration_link_config config = link_config(migrator, identity);

    move->max_pause_ms = (uint32_t)min_u64(ready->max_pause_ms, POLICY_PAUSE_MS_MAX);
    if (move->side == SIDE_SOURCE && !move->is_over && !move->link && !move->is_complete &&
        migrator->record->state == RECORD_RUNNING &&
        migration_link_dial(&config, ready->address, &move->link) != STATUS_OK) {
        move_fail(migrator, "the destination's address cannot be used");
    }
}

/* --- what was decided --- */

static void decision_done(struct migrator *migrator)
{
    if (migration_link_awaits_log(migrator->move->link)) {
        /* The decision has overtaken the end of the log: the source closes the link. */
        migration_free(TAKE(migrator->move->migration));
        disk_move_end(TAKE(migrator->move->disk_move));
        migrator->move->is_over = true;
    } else {
        move_end(migrator);
    }
    if (migrator->move->side == SIDE_DESTINATION && record_move(migrator->record, RECORD_DECIDED)) {
        log_move(migrator, LOG_NOTICE, "migration-done", "the VM is this node's");
        emit(migrator, MIGRATOR_MAY_RUN, "");
    }
    /* The source's copy stays frozen until it is to be destroyed: rule (c). */
}

static void decision_aborted(struct migrator *migrator)
{
    struct vm_move *move = migrator->move;

    if (move->side == SIDE_SOURCE) {
        if (!move->is_over) {
            migrator_stop(migrator, "the coordinator aborted it");
        }
        return;
    }
    move_end(migrator);
    /* A copy that is complete may be the last one: it is destroyed when that is asked for. */
    if (!move->is_complete) {
        emit(migrator, MIGRATOR_ABORTED, "the migration was aborted");
    }
}

void migrator_on_decision(struct migrator *migrator, struct view payload,
                          const struct registrant_identity *identity,
                          const struct public_key *tc_sign)
{
    const struct migration_ticket *ticket = &migrator->move->ticket;
    const struct migration_decision_expectation expectation = {
        .scope = identity->scope,
        .tc_sign = tc_sign,
        .migration = ticket->migration,
        .vm = migrator->record->vm,
        .generation = ticket->generation,
        .registrations = {ticket->parties[SIDE_SOURCE].registration,
                          ticket->parties[SIDE_DESTINATION].registration},
        .session = migrator->move->session,
    };
    struct migration_decision decision;
    struct refusal refusal = {0};
    const enum status status = migration_decision_check(payload, &expectation, &decision, &refusal);

    if (status != STATUS_OK) {
        log_vm_refusal("decision-refused", &migrator->record->vm, status, &refusal);
        return;
    }
    if (decision.generation < migrator->record->generation ||
        migrator->record->state == RECORD_ENDING) {
        return;
    }
    migrator->record->generation = decision.generation;
    if (decision.verdict == MIGRATION_IS_DONE) {
        decision_done(migrator);
    } else {
        decision_aborted(migrator);
    }
}
