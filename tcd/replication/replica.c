#include "tcd/replication/replica_internal.h"

#include "lib/crypto/entropy.h"
#include "tcd/replication/raft_heap.h"
#include "tcd/replication/raft_wrap.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    ELECTION_TIMEOUT_DEFAULT_MS = 250,
    HEARTBEAT_TIMEOUT_DEFAULT_MS = 50,
    DISK_TIMEOUT_DEFAULT_MS = 10000,
    DISK_FREE_DEFAULT = 64 * 1024 * 1024,
    DISK_RETRY_MS = 250,
    /* A snapshot ends the segment in use: better one that is nearly full than one just begun. */
    SNAPSHOT_BYTES_DEFAULT = 4 * SEGMENT_SIZE - ENTRY_SIZE_MAX,
    TRAILING_BYTES_DEFAULT = 8 * 1024 * 1024,
    QUEUE_MAX_DEFAULT = 65536,
    CONNECT_RETRY_MS = 100,
    CATCH_UP_ROUND_MS = 30000, /* a whole snapshot comes in the first one */
    /* Every member applies an entry without a break. A larger command has an entry to itself. */
    BATCH_TARGET_SIZE = 96 * 1024,
    BATCH_COMMAND_COUNT_MAX = 256,
    TALK_INTERVAL_MS = 900, /* looked at every DISK_CHECK_INTERVAL_MS */
    HANDLE_COUNT = 4,
};

/* --- small things --- */

struct replica *replica_of(struct raft_io *io)
{
    const struct raft_inbox *inbox = ((struct raft *)io->data)->data;

    return inbox->owner;
}

/* libraft drops its connection to a member whenever a message names another address than the last
 * one did, and requests and replies take theirs from different sources. */
int replica_send(struct replica *replica, struct raft_io_send *request,
                 const struct raft_message *message, raft_io_send_cb done)
{
    struct raft_message by_id = *message;

    by_id.server_address = "";
    return replica->inner.send(&replica->io, request, &by_id, done);
}

enum status status_of_raft(int error)
{
    switch (error) {
    case 0:
        return STATUS_OK;
    case RAFT_NOMEM:
        return STATUS_NO_MEMORY;
    case RAFT_NOTLEADER:
        return STATUS_NOT_LEADER;
    case RAFT_LEADERSHIPLOST:
    case RAFT_SHUTDOWN:
    case RAFT_CANCELED:
        return STATUS_UNKNOWN;
    case RAFT_NOSPACE:
    case RAFT_CANTCHANGE:
    case RAFT_BUSY:
        return STATUS_BUSY;
    case RAFT_DUPLICATEID:
    case RAFT_DUPLICATEADDRESS:
    case RAFT_CANTBOOTSTRAP:
        return STATUS_EXISTS;
    case RAFT_BADID:
    case RAFT_NOTFOUND:
        return STATUS_NOT_FOUND;
    case RAFT_BADROLE:
        return STATUS_CONFLICT;
    case RAFT_NOCONNECTION:
        return STATUS_TIMEOUT;
    case RAFT_CORRUPT:
    case RAFT_MALFORMED:
        return STATUS_MALFORMED;
    case RAFT_UNAUTHORIZED:
        return STATUS_DENIED;
    default: /* a number of libraft */
        return STATUS_IO;
    }
}

const char *replica_fault_name(enum replica_fault fault)
{
    static const char *const names[] = {
        [REPLICA_FAULT_DISK] = "disk",
        [REPLICA_FAULT_LOG] = "log",
        [REPLICA_FAULT_DIVERGED] = "state-diverged",
        [REPLICA_FAULT_ENTRY] = "entry-format",
        [REPLICA_FAULT_SNAPSHOT] = "snapshot",
    };

    return names[fault];
}

_Noreturn void replica_fatal(struct replica *replica, enum replica_fault fault, const char *detail)
{
    replica->config.callbacks.on_fatal(replica->config.callbacks.argument, fault, detail);
    assertion_failed(replica_fault_name(fault), __FILE__, __LINE__);
}

static void wake(struct replica *replica);

bool replica_is_awake(const struct replica *replica)
{
    return !replica->has_slept &&
           time_boot_ms() - replica->turn_ms < replica->config.election_timeout_ms;
}

bool replica_leads_in(const struct replica *replica, uint64_t term)
{
    return replica->raft.state == RAFT_LEADER && raft_current_term(&replica->raft) == term;
}

bool replica_is_leader(const struct replica *replica)
{
    return replica->ready_term != 0 && replica_leads_in(replica, replica->ready_term) &&
           raft_transferee(&replica->raft) == 0 && !replica->is_closing;
}

/* --- rounds --- */

/* Takes out who waits for the round, which makes room for the next. */
static void round_end(struct round *round, struct proposals *ret_proposals, struct reads *ret_reads)
{
    proposals_init(ret_proposals);
    proposals_move(&round->proposals, ret_proposals);
    reads_init(ret_reads);
    reads_move(&round->reads, ret_reads);
    round->kind = ROUND_NONE;
}

static void round_done(struct replica *replica, int error)
{
    struct round *round = &replica->round;
    enum round_kind kind = round->kind;
    uint64_t term = round->term;
    bool was_ours = round->was_applied_as_ours;
    bool is_good = error == 0 && replica_leads_in(replica, term) && replica_is_awake(replica);
    struct proposals proposals;
    struct reads reads;

    round_end(round, &proposals, &reads);
    if (kind == ROUND_BATCH && is_good) {
        histogram_add(&replica->commits, time_monotonic_us() - replica->batch_began_us);
    }
    if (kind == ROUND_FIRST && is_good && replica->led_term == term && !replica->is_closing) {
        replica->ready_term = term;
        replica->config.callbacks.on_leadership(replica->config.callbacks.argument, true, term);
    }
    proposals_finish(&proposals, error == 0 && was_ours ? STATUS_OK : STATUS_UNKNOWN);
    reads_finish(&reads, is_good ? STATUS_OK : STATUS_NOT_LEADER);
    wake(replica);
}

static void on_applied(struct raft_apply *request, int error, void *result)
{
    (void)result;
    round_done(request->data, error);
}

static void on_barrier(struct raft_barrier *request, int error)
{
    round_done(request->data, error);
}

static void round_begin(struct replica *replica, enum round_kind kind)
{
    struct round *round = &replica->round;

    round->kind = kind;
    round->term = replica->led_term;
    round->number++;
    round->was_applied_as_ours = false;
    round->apply.data = round->barrier.data = replica;
    reads_move(&replica->waiting_reads, &round->reads);
}

/* Nothing was given to raft: undoes round_begin(). */
static void round_refused(struct replica *replica, int error)
{
    struct round *round = &replica->round;
    enum status status = status_of_raft(error);
    struct proposals proposals;
    struct reads reads;

    /* Only these are surely from before raft had taken anything. */
    if (error != RAFT_NOTLEADER && error != RAFT_NOSPACE) {
        replica_fatal(replica, REPLICA_FAULT_LOG, raft_errmsg(&replica->raft));
    }
    round_end(round, &proposals, &reads);
    proposals_finish(&proposals, status);
    reads_finish(&reads, status);
}

static void messages_flush(struct replica *replica)
{
    if (TAKE(replica->has_sent)) {
        raft_transport_flush(replica->transport);
    }
}

/* libraft sums and writes an entry before it sends it. The followers have the longer way. */
static void round_send_then_write(struct replica *replica)
{
    messages_flush(replica);
    replica_release_append(replica);
}

static void barrier_start(struct replica *replica, enum round_kind kind)
{
    int error;

    round_begin(replica, kind);
    replica->holds_append = true;
    error = raft_barrier(&replica->raft, &replica->round.barrier, on_barrier);
    round_send_then_write(replica);
    if (error != 0) {
        round_refused(replica, error);
    }
}

static void batch_start(struct replica *replica)
{
    const struct replica_machine *machine = &replica->config.machine;
    struct round *round = &replica->round;
    struct raft_buffer buffer;
    struct entry_header header = {.raft_id = replica->config.raft_id,
                                  .incarnation = replica->incarnation};
    size_t size = 0;
    uint8_t *at;
    int error;

    round_begin(replica, ROUND_BATCH);
    replica->batch_began_us = time_monotonic_us();
    while (replica->waiting.first && round->proposals.count < BATCH_COMMAND_COUNT_MAX &&
           (round->proposals.count == 0 ||
            entry_size(round->proposals.count + 1, size + replica->waiting.first->size) <=
                BATCH_TARGET_SIZE)) {
        size += replica->waiting.first->size;
        proposals_push(&round->proposals, proposals_pop(&replica->waiting));
    }
    machine->position(machine->context, &header.revision, &header.digest);
    header.number = round->number;
    header.count = (uint32_t)round->proposals.count;
    buffer.len = entry_size(header.count, size);
    buffer.base = raft_malloc(buffer.len);
    if (!buffer.base) {
        replica_fatal(replica, REPLICA_FAULT_LOG, "out of memory");
    }
    at = entry_write_header(buffer.base, &header);
    for (const struct proposal *each = round->proposals.first; each; each = each->next) {
        at = entry_write_command(at, (struct view){each->command, each->size});
    }
    entry_write_end(at, (uint8_t *)buffer.base + buffer.len);
    replica->holds_append = true;
    error = raft_apply(&replica->raft, &round->apply, &buffer, 1, on_applied);
    round_send_then_write(replica);
    if (error == 0) {
        replica->entries_proposed++;
        replica->commands_proposed += header.count;
        return;
    }
    if (error == RAFT_NOTLEADER || error == RAFT_NOSPACE) {
        raft_free(buffer.base);
    }
    round_refused(replica, error);
}

static void round_start_next(struct replica *replica)
{
    if (replica->round.kind != ROUND_NONE || replica->led_term == 0 || replica->is_closing ||
        !replica_leads_in(replica, replica->led_term)) {
        return;
    }
    if (replica->ready_term == 0) {
        barrier_start(replica, ROUND_FIRST);
    } else if (replica->waiting.first) {
        batch_start(replica);
    } else if (replica->waiting_reads.first) {
        barrier_start(replica, ROUND_BARRIER);
    }
}

/* --- turns --- */

static void leadership_lost(struct replica *replica)
{
    uint64_t term = replica->led_term;
    bool was_ready = replica->ready_term != 0;

    replica->led_term = replica->ready_term = 0;
    if (was_ready) {
        replica->config.callbacks.on_leadership(replica->config.callbacks.argument, false, term);
    }
    proposals_finish(&replica->waiting, STATUS_NOT_LEADER);
    reads_finish(&replica->waiting_reads, STATUS_NOT_LEADER);
    reads_finish(&replica->roll_calls, STATUS_NOT_LEADER);
}

static void turn(struct replica *replica)
{
    if (replica->is_closing || !replica->is_started) {
        return;
    }
    replica_writer_resume(replica);
    messages_flush(replica);
    if (replica->postponed.is_due || replica->raft.state != RAFT_FOLLOWER) {
        replica_apply_postponed(replica);
    }
    if (replica->led_term != 0 && !replica_leads_in(replica, replica->led_term)) {
        leadership_lost(replica);
    }
    if (replica->led_term == 0 && replica->raft.state == RAFT_LEADER) {
        replica->led_term = raft_current_term(&replica->raft);
        replica->led_ms = time_boot_ms();
    }
    replica_check_roll_calls(replica);
    round_start_next(replica);
}

static void on_prepare(uv_prepare_t *handle)
{
    struct replica *replica = handle->data;

    uint64_t now_ms = time_boot_ms();

    turn(replica);
    /* Asleep between two waits instead of in one: for one turn more, until raft's timers have run
     * and it has noticed that nobody answered it. */
    replica->has_slept = now_ms - replica->turn_ms >= replica->config.election_timeout_ms;
    replica->turn_ms = now_ms;
}

static void on_check(uv_check_t *handle)
{
    turn(handle->data);
}

static void on_wake(uv_idle_t *handle)
{
    /* It kept the loop from waiting; the work is done in on_prepare() and on_check(). */
    (void)uv_idle_stop(handle);
}

static void wake(struct replica *replica)
{
    if (!replica->is_closing) {
        (void)uv_idle_start(&replica->wake, on_wake);
    }
}

/* --- asking --- */

enum status replica_check_leader(const struct replica *replica)
{
    if (replica->is_closing || !replica->is_started || replica->raft.state != RAFT_LEADER ||
        raft_transferee(&replica->raft) != 0) {
        return STATUS_NOT_LEADER;
    }
    return replica_is_leader(replica) ? STATUS_OK : STATUS_NOT_READY;
}

enum status replica_propose(struct replica *replica, struct view command, void *proposer_slot,
                            replica_done done, void *argument)
{
    const struct replica_machine *machine = &replica->config.machine;
    struct proposal *proposal;

    ASSERT(command.size > 0);
    if (command.size > REPLICA_COMMAND_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    TRY(replica_check_leader(replica));
    if (replica->waiting.count >= replica->config.queue_max) {
        return STATUS_BUSY;
    }
    if (machine->check) {
        TRY(machine->check(machine->context, command, proposer_slot));
    }
    if (replica->is_disk_low && !(machine->is_urgent && machine->is_urgent(proposer_slot))) {
        return STATUS_BUSY;
    }
    proposal = malloc(sizeof *proposal + command.size);
    if (!proposal) {
        return STATUS_NO_MEMORY;
    }
    *proposal = (struct proposal){
        .slot = proposer_slot, .done = done, .argument = argument, .size = command.size};
    memcpy(proposal->command, command.data, command.size);
    proposals_push(&replica->waiting, proposal);
    wake(replica);
    return STATUS_OK;
}

static enum status wait_in(struct replica *replica, struct reads *reads, replica_done done,
                           void *argument)
{
    struct read_request *read;

    TRY(replica_check_leader(replica));
    read = malloc(sizeof *read);
    if (!read) {
        return STATUS_NO_MEMORY;
    }
    *read = (struct read_request){.done = done, .argument = argument};
    reads_push(reads, read);
    wake(replica);
    return STATUS_OK;
}

enum status replica_read(struct replica *replica, replica_done done, void *argument)
{
    return wait_in(replica, &replica->waiting_reads, done, argument);
}

enum status replica_call_roll(struct replica *replica, replica_done done, void *argument)
{
    replica->roll_call_ms = time_boot_ms();
    return wait_in(replica, &replica->roll_calls, done, argument);
}

void replica_set_tls(struct replica *replica, struct tls_context *server_tls,
                     struct tls_context *client_tls)
{
    raft_transport_set_tls(replica->transport, server_tls, client_tls);
}

void replica_set_addresses(struct replica *replica, const struct replica_address *addresses,
                           size_t count)
{
    raft_transport_set_addresses(replica->transport, addresses, count);
}

enum status replica_listen_on(struct replica *replica, const char *address, char *ret_error)
{
    return raft_transport_listen_on(replica->transport, address, ret_error);
}

/* --- begin and end --- */

static void defaults_fill(struct replica_config *config)
{
#define FILL(field, value) config->field = config->field ? config->field : (value)
    FILL(election_timeout_ms, ELECTION_TIMEOUT_DEFAULT_MS);
    FILL(heartbeat_timeout_ms, HEARTBEAT_TIMEOUT_DEFAULT_MS);
    FILL(disk_timeout_ms, DISK_TIMEOUT_DEFAULT_MS);
    FILL(disk_free_min, DISK_FREE_DEFAULT);
    FILL(snapshot_bytes, SNAPSHOT_BYTES_DEFAULT);
    FILL(trailing_bytes, TRAILING_BYTES_DEFAULT);
    FILL(queue_max, QUEUE_MAX_DEFAULT);
#undef FILL
}

static void replica_free(struct replica *replica)
{
    raft_transport_free(replica->transport);
    replica_forget_deliveries(replica);
    ballast_release(&replica->ballast);
    log_chain_free(&replica->macs.chain);
    bytes_free(&replica->last_loaded);
    bytes_free(&replica->postponed.entry);
    if (replica->witness_file >= 0) {
        (void)close(replica->witness_file);
    }
    free((char *)(uintptr_t)replica->config.directory);
    free((char *)(uintptr_t)replica->config.address);
    free(replica);
}

static enum status raft_set_up(struct replica *replica, char *ret_error)
{
    const struct replica_config *config = &replica->config;
    int error;

    raft_heap_install();
    error = raft_uv_init(&replica->io, config->loop, config->directory,
                         raft_transport_interface(replica->transport));
    if (error != 0) {
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%s: %s", config->directory,
                       raft_strerror(error));
        return status_of_raft(error);
    }
    raft_uv_set_connect_retry_delay(&replica->io, CONNECT_RETRY_MS);
    raft_uv_set_segment_size(&replica->io, SEGMENT_SIZE);
    raft_uv_set_disk_retry(&replica->io, DISK_RETRY_MS);
    /* Or a corrupt last segment is dropped silently, and this member votes with a shorter log. */
    raft_uv_set_auto_recovery(&replica->io, false);
    if (replica_is_authenticated(replica)) {
        replica_watch_macs(replica);
    }
    replica->inner = replica->io;
    replica_watch_disk(replica);
    replica_watch_promises(replica);
    replica_watch_files(replica);
    replica_watch_snapshots(replica);
    replica_watch_writer(replica);
    replica_watch_elections(replica);
    replica->fsm = replica_fsm(replica);
    replica->inbox.owner = replica;
    replica->raft.data = &replica->inbox;
    error =
        raft_init(&replica->raft, &replica->io, &replica->fsm, config->raft_id, config->address);
    if (error != 0) {
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%s: %s", config->directory,
                       raft_errmsg(&replica->raft));
        raft_uv_close(&replica->io);
        return status_of_raft(error);
    }
    replica->raft.data = &replica->inbox;
    raft_set_election_timeout(&replica->raft, config->election_timeout_ms);
    raft_set_heartbeat_timeout(&replica->raft, config->heartbeat_timeout_ms);
    /* Once the leader has a newer snapshot than the one it sent, libraft ignores the member's
     * answers until this timeout. Asking again early costs nothing, because replica_snapshots.c
     * decides what is sent. */
    raft_set_install_snapshot_timeout(&replica->raft, config->election_timeout_ms);
    raft_set_pre_vote(&replica->raft, true);
    raft_set_max_catch_up_round_duration(&replica->raft, CATCH_UP_ROUND_MS);
    raft_set_snapshot_threshold(&replica->raft, UINT_MAX);
    raft_set_snapshot_trailing(&replica->raft, TRAILING_ENTRIES_MAX);
    return STATUS_OK;
}

static void handles_init(struct replica *replica)
{
    uv_loop_t *loop = replica->config.loop;

    (void)uv_prepare_init(loop, &replica->prepare);
    (void)uv_check_init(loop, &replica->check);
    (void)uv_idle_init(loop, &replica->wake);
    (void)uv_timer_init(loop, &replica->guard);
    replica->prepare.data = replica->check.data = replica->wake.data = replica->guard.data =
        replica;
    replica->handles_open = HANDLE_COUNT;
}

static size_t members_of(void *argument, struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    return replica_members(argument, ret_members);
}

static void on_connected(void *argument, uint64_t raft_id)
{
    replica_connected(argument, raft_id);
}

enum status replica_open(const struct replica_config *config, struct replica **ret_replica,
                         char *ret_error)
{
    struct replica *replica = calloc(1, sizeof *replica);
    struct raft_transport_config transport = {
        .loop = config->loop,
        .listen_address = config->listen_address,
        .server_tls = config->server_tls,
        .client_tls = config->client_tls,
        .identify = config->identify,
        .identify_argument = config->identify_argument,
        .members = members_of,
        .on_connected = on_connected,
        .argument = replica,
        .talk = config->talk,
    };
    struct witness witness;
    uint64_t last_index;
    enum status status;

    ASSERT(config->raft_id != 0 && config->machine.apply && config->callbacks.on_fatal &&
           config->callbacks.on_leadership);
    status = replica_examine_files(config->directory, &witness, &last_index, ret_error);
    if (status != STATUS_OK) {
        free(replica);
        return status;
    }
    if (!replica || raft_transport_new(&transport, &replica->transport) != STATUS_OK) {
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "out of memory");
        free(replica);
        return STATUS_NO_MEMORY;
    }
    replica->config = *config;
    defaults_fill(&replica->config);
    replica->config.directory = strdup(config->directory);
    replica->config.address = strdup(config->address);
    ASSERT(replica->config.directory && replica->config.address);
    entropy_fill(&replica->incarnation, sizeof replica->incarnation);
    proposals_init(&replica->waiting);
    proposals_init(&replica->round.proposals);
    reads_init(&replica->waiting_reads);
    reads_init(&replica->roll_calls);
    reads_init(&replica->round.reads);
    replica->turn_ms = time_boot_ms();
    replica->witness = witness;
    replica->opened_index = last_index;
    status = replica_open_witness(replica, ret_error);
    status = status == STATUS_OK ? raft_set_up(replica, ret_error) : status;
    if (status != STATUS_OK) {
        replica_free(replica);
        return status;
    }
    handles_init(replica);
    *ret_replica = replica;
    return STATUS_OK;
}

/* `write` puts a configuration of this member alone into the log. */
static enum status begin_alone(struct replica *replica,
                               int (*write)(struct raft *, const struct raft_configuration *),
                               char *ret_error)
{
    struct raft_configuration configuration;
    int error;

    raft_configuration_init(&configuration);
    error = raft_configuration_add(&configuration, replica->config.raft_id, replica->config.address,
                                   RAFT_VOTER);
    if (error == 0) {
        error = write(&replica->raft, &configuration);
    }
    raft_configuration_close(&configuration);
    if (error != 0) {
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%s: %s", replica->config.directory,
                       raft_strerror(error));
    }
    return status_of_raft(error);
}

enum status replica_bootstrap(struct replica *replica, char *ret_error)
{
    return begin_alone(replica, raft_bootstrap, ret_error);
}

enum status replica_recover(struct replica *replica, uint64_t last_index, char *ret_error)
{
    return replica->opened_index == last_index ? begin_alone(replica, raft_recover, ret_error)
                                               : STATUS_OK;
}

static void on_guard(uv_timer_t *timer)
{
    struct replica *replica = timer->data;
    uint64_t now_ms = time_boot_ms();

    if (replica->is_closing) {
        return;
    }
    replica->postponed.is_due = true; /* However long the disk takes. */
    replica_check_disk(replica);
    replica_check_change(replica);
    replica_writer_retry(replica, now_ms);
    replica_follow_log(replica);
    if (now_ms - replica->said_ms >= TALK_INTERVAL_MS) {
        replica->said_ms = now_ms;
        raft_transport_say(replica->transport);
    }
}

enum status replica_start(struct replica *replica, char *ret_error)
{
    int error = raft_start(&replica->raft);
    const char *text;

    if (error != 0) {
        enum status status = raft_transport_error(replica->transport, &text);

        if (status != STATUS_OK) {
            (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%s", text);
            return status;
        }
        (void)snprintf(ret_error, REPLICA_ERROR_SIZE, "%s: %s", replica->config.directory,
                       raft_errmsg(&replica->raft));
        return status_of_raft(error);
    }
    replica->is_started = true;
    replica->turn_ms = time_boot_ms();
    /* After raft's own, so that what they complete is seen in the same turn. */
    (void)uv_prepare_start(&replica->prepare, on_prepare);
    (void)uv_check_start(&replica->check, on_check);
    (void)uv_timer_start(&replica->guard, on_guard, 0, DISK_CHECK_INTERVAL_MS);
    return STATUS_OK;
}

static void maybe_closed(struct replica *replica)
{
    void (*on_closed)(void *argument) = replica->on_closed;
    void *argument = replica->on_closed_argument;

    if (replica->handles_open > 0 || !replica->raft_is_closed) {
        return;
    }
    raft_uv_close(&replica->io);
    replica_free(replica);
    if (on_closed) {
        on_closed(argument);
    }
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct replica *replica = handle->data;

    replica->handles_open--;
    maybe_closed(replica);
}

static void on_raft_closed(struct raft *raft)
{
    struct replica *replica = ((struct raft_inbox *)raft->data)->owner;

    replica->raft_is_closed = true;
    maybe_closed(replica);
}

void replica_close(struct replica *replica, void (*on_closed)(void *argument), void *argument)
{
    ASSERT(!replica->is_closing && !replica->is_applying);
    replica->is_closing = true;
    replica->on_closed = on_closed;
    replica->on_closed_argument = argument;
    uv_close((uv_handle_t *)&replica->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&replica->check, on_handle_closed);
    uv_close((uv_handle_t *)&replica->wake, on_handle_closed);
    uv_close((uv_handle_t *)&replica->guard, on_handle_closed);
    replica_follow_log(replica);
    raft_close(&replica->raft, on_raft_closed);
    replica_writer_close(replica);
    replica_drop_promises(replica);
    replica_drop_held_vote(replica);
    proposals_finish(&replica->waiting, STATUS_CLOSED);
    reads_finish(&replica->waiting_reads, STATUS_CLOSED);
    reads_finish(&replica->roll_calls, STATUS_CLOSED);
}
