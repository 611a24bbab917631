#include "tcd/nodes/node_server.h"

#include "lib/base/log.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/index.h"
#include "tcd/nodes/node_session.h"

#include <stdlib.h>
#include <string.h>

/* A node is asked for nothing between renewals; a dead one is found by its lease, this only frees
 * the memory. */
enum { NODE_IDLE_TIMEOUT_MS = 10 * 60 * 1000 };

enum {
    /* Whoever sends more, logs that is, must not keep waiting those who send a quote. */
    LONG_INPUT_MIN = 64 * 1024,
    /* Of evidence that is too large for one message: on its way or being appraised, which takes
     * twice as much. */
    EVIDENCE_BUDGET_SIZE = 128 << 20,
    /* In one tick. That is enough for 10,000 nodes with leases of 5 s. */
    CHALLENGE_COUNT_MAX = 1536,
};

static enum status identify(struct node_session *session,
                            const struct evidence_announcement *announcement, const char **ret_name)
{
    TRY(verifier_announced(session->task->verifier, announcement, &session->refusal));
    *ret_name = verifier_sight(session->task->verifier).name;
    return STATUS_OK;
}

static const struct node_transfer_calls transfer_calls = {
    .now_ms = time_boot_ms,
    .address = node_session_address,
    .send = node_session_send,
    .refuse = node_session_refuse,
    .abort = connection_abort,
    .identify = identify,
    .take_registration = node_registration_evidence,
    .take_renewal = node_renewal_evidence,
};

enum status node_server_new(const struct node_server_config *config,
                            struct node_server **ret_server)
{
    struct node_server *server = calloc(1, sizeof *server);

    if (!server) {
        return STATUS_NO_MEMORY;
    }
    server->config = *config;
    server->transfer_calls = &transfer_calls;
    evidence_budget_init(&server->evidence_budget, EVIDENCE_BUDGET_SIZE);
    registration_places_init(&server->registration_places);
    TABLE_INIT(&server->by_registration, struct node_session, registration_id);
    *ret_server = server;
    return STATUS_OK;
}

void node_server_attach(struct node_server *server, struct node_vm_callbacks vms,
                        struct console_relay *console_relay)
{
    server->vms = vms;
    server->console_relay = console_relay;
}

void node_server_free(struct node_server *server)
{
    if (server) {
        node_renewal_drop(server);
        ASSERT(!server->sessions);
        table_free(&server->by_registration);
        registration_places_free(&server->registration_places);
        free(server);
    }
}

/* --- sessions --- */

const char *node_session_address(const struct node_session *session)
{
    return connection_peer(session->connection)->address;
}

enum status node_task_begin(struct node_session *session, struct in_force *in_force)
{
    node_task_end(session);
    session->task = calloc(1, sizeof *session->task);
    if (!session->task) {
        return STATUS_NO_MEMORY;
    }
    session->task->in_force = in_force_hold(in_force);
    return STATUS_OK;
}

void node_task_end(struct node_session *session)
{
    struct node_task *task = session->task;

    if (task) {
        node_transfer_drop(session);
        session->task = NULL;
        verifier_free(task->verifier);
        quote_release(task->quote);
        bytes_free(&task->challenge);
        in_force_release(task->in_force);
        bytes_free(&task->input);
        free(task->staged_refusals);
        bytes_free(&task->shown);
        free(task);
    }
}

struct refusal node_policy_ended(const struct manifest_policy *policy)
{
    return refusal_make(REFUSAL_REFERENCE_ENDED, "policy %s", policy->name);
}

enum status node_task_use_references(struct node_session *session,
                                     const struct manifest_policy *policy)
{
    struct node_task *task = session->task;
    struct references *references = &task->references;

    TRY(in_force_references(task->in_force, policy, time_wall_s(), references));
    if (references->staged.count > 0) {
        free(task->staged_refusals);
        task->staged_refusals = calloc(references->staged.count, sizeof *task->staged_refusals);
        if (!task->staged_refusals) {
            return STATUS_NO_MEMORY;
        }
        references->staged_refusals = task->staged_refusals;
        for (size_t i = 0; i < references->staged.count; i++) {
            task->staged_refusals[i].code = REFUSAL_NOT_READY; /* Until they are asked. */
        }
    }
    return STATUS_OK;
}

void node_session_bind(struct node_session *session, uint64_t registration_id)
{
    struct node_server *server = session->server;
    struct node_session *other = table_remove(&server->by_registration, &registration_id);

    ASSERT(registration_id != 0 && session->registration_id == 0);
    if (other) {
        other->is_bound = false;
        console_relay_node_gone(server->console_relay, registration_id);
        /* Its room for evidence goes at once: a node has one share of it, however often it comes.
         */
        if (!other->has_job) {
            node_transfer_drop(other);
        }
        if (other->connection && other->state != NODE_SESSION_ENDING) {
            other->state = NODE_SESSION_ENDING;
            connection_close(other->connection);
        }
    }
    connection_recognise(session->connection);
    session->registration_id = registration_id;
    session->is_bound = true;
    server->unregistered_count--;
    table_insert(&server->by_registration, session);
}

static void session_free(struct node_session *session)
{
    if (session->next) {
        session->next->previous = session->previous;
    }
    if (session->previous) {
        session->previous->next = session->next;
    } else {
        session->server->sessions = session->next;
    }
    registration_place_leave(&session->server->registration_places, &session->place);
    if (session->is_bound) {
        (void)table_remove(&session->server->by_registration, &session->registration_id);
    }
    session->server->unregistered_count -= session->registration_id == 0;
    node_task_end(session);
    free(session);
}

static void on_close(struct api_session *api, enum status reason, const char *detail)
{
    struct node_session *session = (struct node_session *)api;

    log_event(LOG_DEBUG, "node-disconnected",
              "peer=%s registration=%llu reason=\"%s\" detail=\"%s\"",
              node_session_address(session), (unsigned long long)session->registration_id,
              status_text(reason), detail);
    if (session->is_bound) {
        console_relay_node_gone(session->server->console_relay, session->registration_id);
    }
    connection_release(session->connection);
    session->connection = NULL;
    /* What the quoter forgets ends no job: nothing else would free the session then. */
    if (!session->has_job || quoter_cancel(session->server->config.quoter, session)) {
        session_free(session);
    }
}

bool node_session_job_ended(struct node_session *session)
{
    session->has_job = false;
    if (!session->connection) {
        session_free(session);
        return false;
    }
    return session->state != NODE_SESSION_ENDING;
}

void node_session_send(struct node_session *session, Tccp__NodeMessageKind kind,
                       struct view payload)
{
    OWN(bytes) struct bytes frame = {0};

    if (node_message_pack(kind, payload, &frame) == STATUS_OK) {
        node_session_send_frame(session, bytes_view(&frame));
    } else {
        connection_abort(session->connection, STATUS_NO_MEMORY, "an answer could not be packed");
    }
}

void node_session_send_frame(struct node_session *session, struct view frame)
{
    if (connection_send(session->connection, frame) != STATUS_OK) {
        connection_abort(session->connection, STATUS_IO, "an answer could not be sent");
    }
}

static void end_with(struct node_session *session, struct bytes *frame)
{
    session->state = NODE_SESSION_ENDING;
    if (connection_send(session->connection, bytes_view(frame)) == STATUS_OK) {
        connection_close(session->connection); /* It flushes first. */
    }
    bytes_free(frame);
}

void node_session_refuse(struct node_session *session, const struct refusal *refusal)
{
    /* Whoever speaks out of turn may do so while a worker has the verifier. */
    const struct verifier_sight sight =
        session->task && session->task->verifier && !session->has_job
            ? verifier_sight(session->task->verifier)
            : (struct verifier_sight){0};
    const struct node_server *server = session->server;
    const struct node *node = sight.name && sight.role == ATTESTER_NODE
                                  ? registry_node_by_name(node_server_registry(server), sight.name)
                                  : NULL;
    struct bytes frame = {0};

    if (node && refusal_cause(refusal->code) == REFUSAL_CAUSE_ASKER) {
        session->server->refused_count++;
        refusals_note(server->config.refusals, node, refusal, sight.is_proven,
                      node_session_address(session), time_wall_s());
    }

    log_event(LOG_WARNING, "node-refused", "peer=%s node=%s reason=%s detail=\"%s\"",
              node_session_address(session), sight.name ? sight.name : "-",
              refusal_name(refusal->code), refusal->detail);
    if (node_message_refused(refusal, &frame) == STATUS_OK) {
        end_with(session, &frame);
    } else {
        connection_close(session->connection);
    }
}

void node_session_keep(struct node_session *session, const struct node *node)
{
    enum refusal_code code = refusal_of_name(node->reason);

    /* What a worker has ends with its job. */
    if (!session->has_job) {
        node_transfer_drop(session);
    }
    session->state = NODE_SESSION_HELD;
    session->refusal = refusal_make(code == REFUSAL_CODE_COUNT ? REFUSAL_NODE_QUARANTINED : code,
                                    "%s", node->detail);
}

void node_session_redirect(struct node_session *session)
{
    struct bytes frame = {0};

    if (node_message_not_leader(consensus_leader_address(session->server->config.consensus),
                                &frame) == STATUS_OK) {
        end_with(session, &frame);
    } else {
        connection_close(session->connection);
    }
}

struct job {
    struct node_session *session;
    void (*work)(void *session);
    void (*done)(struct node_session *session);
    uint64_t queued_us, started_us;
};

static void job_work(void *argument)
{
    struct job *job = argument;

    job->started_us = time_monotonic_us();
    job->work(job->session);
    /* Here: to give back the memory of a long log takes the loop milliseconds. */
    bytes_free(&job->session->task->input);
}

static void job_done(void *argument)
{
    struct job job = *(struct job *)argument;

    free(argument);
    histogram_add(&job.session->server->verify_waits, job.started_us - job.queued_us);
    if (node_session_job_ended(job.session)) {
        node_transfer_drop(job.session);
        job.done(job.session);
    }
}

void node_session_work(struct node_session *session, void (*work)(void *session),
                       void (*done)(struct node_session *session))
{
    struct job *job = malloc(sizeof *job);

    session->state = NODE_SESSION_BUSY;
    if (job) {
        *job = (struct job){
            .session = session, .work = work, .done = done, .queued_us = time_monotonic_us()};
        session->has_job = true;
        if ((session->task->input.size > LONG_INPUT_MIN ? worker_submit_long : worker_submit)(
                session->server->config.verifiers, job_work, job_done, job) == STATUS_OK) {
            return;
        }
        session->has_job = false;
        free(job);
    }
    session->refusal = refusal_make(REFUSAL_RATE, "the coordinator is overloaded");
    node_session_refuse(session, &session->refusal);
}

/* --- frames --- */

static void out_of_order(struct node_session *session, Tccp__NodeMessageKind kind)
{
    session->refusal = refusal_make(REFUSAL_OUT_OF_ORDER, "message %d in state %d", (int)kind,
                                    (int)session->state);
    node_session_refuse(session, &session->refusal);
}

#define STATE(state) (1U << NODE_SESSION_##state)

static void take_console(struct node_session *session, struct bytes *payload)
{
    console_relay_from_node(session->server->console_relay, session->registration_id,
                            bytes_view(payload));
}

/* What a node may send, and what takes it. Messages about VMs are not listed: they may come
 * whenever the registration is live. */
static const struct step {
    Tccp__NodeMessageKind kind;
    unsigned states;
    void (*take)(struct node_session *session, struct bytes *payload);
    /* Overlooked in these: a challenge may have reached a node before it was found bad. */
    unsigned late_states;
} steps[] = {
    {TCCP__NODE_MESSAGE_KIND__REGISTER_HELLO, STATE(NEW), .take = node_registration_hello},
    {TCCP__NODE_MESSAGE_KIND__REGISTER_EVIDENCE, STATE(CHALLENGED), .take = node_transfer_direct},
    {TCCP__NODE_MESSAGE_KIND__RESUME, STATE(NEW), .take = node_renewal_resume},
    {TCCP__NODE_MESSAGE_KIND__RENEW_EVIDENCE, STATE(RENEWING), .take = node_transfer_direct,
     .late_states = STATE(HELD)},
    {TCCP__NODE_MESSAGE_KIND__EVIDENCE_ANNOUNCE, STATE(CHALLENGED) | STATE(RENEWING),
     .take = node_transfer_announce, .late_states = STATE(HELD)},
    {TCCP__NODE_MESSAGE_KIND__EVIDENCE_PART, STATE(RECEIVING), .take = node_transfer_part,
     .late_states = STATE(HELD)},
    /* The relay takes only what is of a channel that it opened to this registration. */
    {TCCP__NODE_MESSAGE_KIND__CONSOLE_FRAME, ~STATE(NEW), .take = take_console},
};

static const struct step *step_find(Tccp__NodeMessageKind kind)
{
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        if (steps[i].kind == kind) {
            return &steps[i];
        }
    }
    return NULL;
}

static bool take_vm_message(const struct node_session *session, Tccp__NodeMessageKind kind,
                            struct view payload)
{
    const struct node_server *server = session->server;
    const struct node *node =
        session->registration_id == 0
            ? NULL
            : registry_node_by_registration(node_server_registry(server), session->registration_id);

    return node && node->registration.live &&
           server->vms.on_message(server->vms.argument, node, kind, payload);
}

/* False: it is out of place. */
static bool take_message(struct node_session *session, Tccp__NodeMessage *message)
{
    const struct step *step = step_find(message->kind);
    const unsigned state = 1U << session->state;
    OWN(bytes) struct bytes payload = protobuf_take(&message->payload);

    if (!step) {
        return take_vm_message(session, message->kind, bytes_view(&payload));
    }
    if (!(step->states & state)) {
        return (step->late_states & state) != 0;
    }
    if (!consensus_leads(session->server->config.consensus)) {
        node_session_redirect(session);
    } else if (registry_seed_is_replaced(node_server_registry(session->server))) {
        session->refusal = refusal_make(REFUSAL_NOT_READY,
                                        "it was restored with a replaced seed, and admits no host "
                                        "until the operator has rotated that");
        node_session_refuse(session, &session->refusal);
    } else {
        step->take(session, &payload);
    }
    return true;
}

static void on_frame(struct api_session *api, struct view frame)
{
    struct node_session *session = (struct node_session *)api;
    Tccp__NodeMessage *message;

    if (session->state == NODE_SESSION_ENDING) {
        return;
    }
    message = node_message_unpack(frame);
    if (!message) {
        session->refusal = refusal_make(REFUSAL_MALFORMED, "a frame that is no NodeMessage");
        node_session_refuse(session, &session->refusal);
        return;
    }
    if (!take_message(session, message)) {
        out_of_order(session, message->kind);
    }
    node_message_free(message);
}

struct node_session *node_session_find(const struct node_server *server, uint64_t registration_id)
{
    struct node_session *session = table_find(&server->by_registration, &registration_id);

    return session && session->connection && session->state != NODE_SESSION_ENDING ? session : NULL;
}

const struct pcr_bank *node_server_quoted_pcrs(const struct node_server *server,
                                               uint64_t registration_id)
{
    const struct node_session *session = node_session_find(server, registration_id);

    return session ? &session->quoted : NULL;
}

struct storage_space node_server_space(const struct node_server *server, uint64_t registration_id)
{
    const struct node_session *session = node_session_find(server, registration_id);

    return session ? session->space : (struct storage_space){0};
}

void node_server_measure(const struct node_server *server, struct measures *measures)
{
    measures->values[MEASURE_REGISTRATIONS_REFUSED] = server->refused_count;
    measures->values[MEASURE_NODE_CONNECTIONS] = server->by_registration.count;
    measures->timings[TIMING_VERIFY_WAIT] = server->verify_waits;
}

bool node_server_reaches(const struct node_server *server, uint64_t registration_id)
{
    return node_session_find(server, registration_id) != NULL;
}

static bool link_reaches(void *server, uint64_t registration_id)
{
    return node_server_reaches(server, registration_id);
}

static size_t link_queued_size(void *server, uint64_t registration_id)
{
    const struct node_session *session = node_session_find(server, registration_id);

    return session ? connection_queued_size(session->connection) : 0;
}

static enum status link_send(void *server, uint64_t registration_id, Tccp__NodeMessageKind kind,
                             struct view payload)
{
    const struct node_session *session = node_session_find(server, registration_id);
    OWN(bytes) struct bytes frame = {0};

    if (!session) {
        return STATUS_NOT_FOUND;
    }
    TRY(node_message_pack(kind, payload, &frame));
    return connection_send(session->connection, bytes_view(&frame));
}

static struct storage_space link_space(void *server, uint64_t registration_id)
{
    return node_server_space(server, registration_id);
}

struct node_link node_server_link(struct node_server *server)
{
    return (struct node_link){.reaches = link_reaches,
                              .queued_size = link_queued_size,
                              .send = link_send,
                              .space = link_space,
                              .argument = server};
}

struct api_session *node_session_new(struct node_server *server, struct connection *connection,
                                     const struct connection_peer *peer)
{
    struct node_session *session = calloc(1, sizeof *session);
    struct certificate certificate;
    struct digest exporter;

    if (!session) {
        return NULL;
    }
    session->api = (struct api_session){.on_frame = on_frame, .on_close = on_close};
    session->server = server;
    session->connection = connection_hold(connection);
    session->next = server->sessions;
    if (session->next) {
        session->next->previous = session;
    }
    server->sessions = session;
    server->unregistered_count++;
    session->register_until_ms = time_boot_ms() + REGISTRATION_TIMEOUT_MS;

    /* The handshake judged the certificate already; here it is read. */
    if (credentials_identify(server->config.keyring->credentials, peer->certificate, time_wall_s(),
                             &certificate, NULL) != STATUS_OK ||
        tls_exporter(connection_tls(connection), EXPORTER_LABEL, (struct view){0}, &exporter) !=
            STATUS_OK) {
        session->state = NODE_SESSION_ENDING;
        connection_abort(connection, STATUS_CRYPTO, "the connection cannot be bound to");
        return &session->api;
    }
    session->identity = (struct node_identity){
        .role = certificate.role,
        .registration_id = certificate.registration_id,
        .key_id = sha256(certificate_spki(&certificate)),
    };
    memcpy(session->channel.exporter, exporter.bytes, EXPORTER_SIZE);
    session->channel.server_certificate = sha256(tls_own_certificate(connection_tls(connection)));
    connection_set_idle_timeout(connection, NODE_IDLE_TIMEOUT_MS);
    return &session->api;
}

static void sessions_redirect(struct node_server *server)
{
    for (struct node_session *session = server->sessions, *next; session; session = next) {
        next = session->next;
        if (session->connection && session->state != NODE_SESSION_ENDING) {
            node_session_redirect(session);
        }
    }
}

void node_server_leadership(struct node_server *server, bool leads)
{
    if (leads) {
        return;
    }
    /* Nobody ticks while another one leads: what was collected is answered now. */
    node_renewal_flush(server);
    sessions_redirect(server);
}

static bool last_command_changed_nodes(const struct registry *registry)
{
    const struct record_change *change;
    uint64_t cursor;
    bool has_changed = !registry_changes_since(registry, registry_revision(registry) - 1, &cursor);

    while (!has_changed && (change = registry_change_next(registry, &cursor))) {
        has_changed = change->node != 0;
    }
    return has_changed;
}

void node_server_applied(struct node_server *server, const struct command *command,
                         const struct outcome *outcome)
{
    if (outcome->verdict == REFUSAL_NONE && command->kind != COMMAND_RENEWAL_BATCH &&
        last_command_changed_nodes(node_server_registry(server))) {
        server->registrations_moved = true;
    }
    /* Nodes see the new keys only in a handshake, and trust the retired ones until then. */
    if (outcome->verdict == REFUSAL_NONE && command->kind == COMMAND_SUCCESSION_APPLIED) {
        sessions_redirect(server);
    }
}

/* A registration that ended in the state ends on its connection, so that the node learns of it;
 * that of a bad node when its VMs have been seen to. All are looked at, but once for whatever was
 * applied since the last time. */
static void end_what_ended(struct node_server *server)
{
    const struct registry *registry = node_server_registry(server);

    if (!server->registrations_moved) {
        return;
    }
    server->registrations_moved = false;
    for (struct node_session *session = server->sessions, *next; session; session = next) {
        const struct node *node;

        next = session->next;
        if (!session->connection || session->registration_id == 0 ||
            session->state == NODE_SESSION_ENDING) {
            continue;
        }
        node = registry_node_by_registration(registry, session->registration_id);
        if (node && node->registration.live && node->standing != NODE_GOOD) {
            node_session_keep(session, node);
        } else if (!node || !node->registration.live) {
            session->refusal = refusal_make(node ? REFUSAL_NO_LEASE : REFUSAL_REGISTRATION,
                                            "registration %llu has ended",
                                            (unsigned long long)session->registration_id);
            node_session_refuse(session, &session->refusal);
        }
    }
}

void node_server_expire(struct node_server *server, uint64_t now_ms)
{
    node_transfer_expire(server, now_ms);
    if (server->unregistered_count == 0) {
        return;
    }
    for (struct node_session *session = server->sessions; session; session = session->next) {
        if (session->connection && session->registration_id == 0 && !session->is_expired &&
            now_ms >= session->register_until_ms) {
            session->is_expired = true;
            session->state = NODE_SESSION_ENDING;
            connection_abort(session->connection, STATUS_TIMEOUT, "no registration in time");
        }
    }
}

void node_server_tick(struct node_server *server, uint64_t now_ms)
{
    unsigned challenge_count = 0;

    end_what_ended(server);
    node_tap_tick(server, now_ms);
    for (struct node_session *session = server->sessions, *next; session; session = next) {
        next = session->next;
        if (session->connection && session->state == NODE_SESSION_LIVE &&
            now_ms >= session->challenge_due_ms && challenge_count < CHALLENGE_COUNT_MAX) {
            node_renewal_challenge(session);
            challenge_count += session->state != NODE_SESSION_LIVE;
        } else if (session->connection && session->state == NODE_SESSION_HELD &&
                   !session->has_job &&
                   !server->vms.needs_connection(server->vms.argument, session->registration_id)) {
            node_session_refuse(session, &session->refusal);
        }
    }
    node_renewal_flush(server);
}
