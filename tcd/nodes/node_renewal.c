/* Renewals: a fresh quote each third of a lease, committed many at a time. */
#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/nodes/boot_record.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_session.h"
#include "tcd/nodes/staged_verdicts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* In one command, which is applied and answered without a break. */
enum { BATCH_RENEWAL_COUNT_MAX = 256 };

/* When all nodes have to be appraised again, those with long logs are asked one after the other. */
enum {
    /* Bytes that are asked for and not appraised yet: half of the room that there is for long
     * evidence, so that registrations have the other. */
    REAPPRAISAL_SIZE_MAX = 64 << 20,
    IMA_ENTRY_SIZE_USUAL = 200,     /* bytes; of a signed file */
    IMA_LOG_SIZE_UNKNOWN = 1 << 20, /* bytes; of who showed none before */
    /* So long after the change may a verdict by what was in force before keep a lease. */
    OLDER_VERDICT_S_MAX = 60 * 60,
};

/* --- which registration the connection speaks for --- */

static uint64_t lease_ms(const struct node_server *server)
{
    return (uint64_t)registry_perimeter(node_server_registry(server))->lease_s * 1000;
}

/* No more than the state has noted: a manifest may have taken effect since the commit. */
static uint64_t lease_given_ms(const struct node_session *session)
{
    const struct node_server *server = session->server;
    const struct node *node =
        registry_node_by_registration(node_server_registry(server), session->registration_id);
    uint64_t noted_ms = node ? (uint64_t)node->registration.lease_s * 1000 : 0;

    return noted_ms < lease_ms(server) ? noted_ms : lease_ms(server);
}

/* A third of the lease from now, a tenth of it less or more, so that nodes that came together
 * spread. */
static uint64_t next_challenge_ms(const struct node_server *server)
{
    uint64_t third = lease_ms(server) / 3, jitter;

    entropy_fill(&jitter, sizeof jitter);
    return time_boot_ms() + third - third / 10 + jitter % (third / 5 + 1);
}

void node_renewal_live(struct node_session *session)
{
    session->state = NODE_SESSION_LIVE;
    registration_place_leave(&session->server->registration_places, &session->place);
    session->challenge_due_ms = next_challenge_ms(session->server);
    session->is_whole = false;
    node_task_end(session);
}

static struct key_pair_view trusted_key_of(const struct registration *registered)
{
    return (struct key_pair_view){{registered->tk_sign, registered->tk_sign_size},
                                  VIEW_OF_ARRAY(registered->tk_kem)};
}

/* Only the key that was registered may go on with the registration. */
static enum status check_resume(struct node_session *session, uint64_t registration_id)
{
    const struct node *node =
        registry_node_by_registration(node_server_registry(session->server), registration_id);
    const struct node_identity *identity = &session->identity;
    struct digest key_id;

    if (identity->role != ROLE_NODE) {
        return refuse(&session->refusal, REFUSAL_CERTIFICATE_ROLE, "a %s, expected a node",
                      certificate_role_name(identity->role));
    }
    if (node) {
        key_id = sha256(trusted_key_of(&node->registration).sign);
    }
    if (!node || identity->registration_id != registration_id ||
        !digest_equal(&identity->key_id, &key_id)) {
        return refuse(&session->refusal, REFUSAL_REGISTRATION, "%llu is not its registration",
                      (unsigned long long)registration_id);
    }
    if (!node->registration.live) {
        return refuse(&session->refusal, REFUSAL_NO_LEASE, "registration %llu has expired",
                      (unsigned long long)registration_id);
    }
    return STATUS_OK;
}

static void keep_or_challenge(struct node_session *session)
{
    const struct node_server *server = session->server;
    const struct node *node =
        registry_node_by_registration(node_server_registry(server), session->registration_id);
    uint64_t now_ms = time_boot_ms(),
             wait_ms =
                 leases_resume_wait_ms(server->config.leases, session->registration_id, now_ms);

    if (node && node->standing != NODE_GOOD) {
        node_session_keep(session, node);
    } else if (wait_ms > 0) {
        session->challenge_due_ms = now_ms + wait_ms;
    } else {
        /* It lost its connection: how much of its lease is left is not known here. */
        node_renewal_challenge(session);
    }
}

void node_renewal_resume(struct node_session *session, struct bytes *payload)
{
    OWN(message)
    Tccp__Resume *message = (Tccp__Resume *)protobuf_unpack(
        &tccp__resume__descriptor, bytes_view(payload), NODE_MESSAGE_SIZE_MAX);
    enum status status = message ? check_resume(session, message->registration_id)
                                 : refuse(&session->refusal, REFUSAL_MALFORMED, "Resume");

    if (status != STATUS_OK) {
        node_session_refuse(session, &session->refusal);
    } else {
        connection_set_frame_size_max(session->connection, NODE_FRAME_SIZE_MAX);
        node_session_bind(session, message->registration_id);
        node_renewal_live(session);
        session->is_resumed = true;
        keep_or_challenge(session);
    }
}

/* --- challenge and evidence --- */

static struct renewal_binding binding_of(const struct node_session *session)
{
    const struct node_task *task = session->task;
    struct renewal_binding binding = {
        .scope = bundle_scope(task->in_force->bundle),
        .registration_id = session->registration_id,
        .trusted_key = trusted_key_of(&task->registered),
        .channel = session->channel,
    };

    memcpy(binding.nonce, session->nonce, NONCE_SIZE);
    return binding;
}

/* The node's policy as it is in force now: what it is asked for is what it is appraised by. */
static enum status use_policy(struct node_session *session, const struct node *node)
{
    struct in_force *in_force = consensus_in_force(session->server->config.consensus);
    const struct manifest_node *entry =
        manifest_node_by_ek(in_force->bundle->manifest, tpm_name_view(&node->ek_name));

    if (!entry) {
        return STATUS_NOT_FOUND; /* The next look at all sessions ends it. */
    }
    TRY(node_task_begin(session, in_force));
    session->task->registered = node->registration;
    session->task->policy = entry->policy;
    return node_task_use_references(session, entry->policy);
}

/* --- whole evidence, after a change --- */

/* Was the registration judged by this policy and these sets? */
static bool verdict_is_current(const struct node_task *task)
{
    const struct reference_set *accepted_by;

    return digest_equal(&task->registered.policy, &task->policy->digest) &&
           reference_list_is(&task->references.enforced, &task->registered.progress.references,
                             &accepted_by);
}

/* About how long the logs are that whole evidence brings; 0: so short that they need no room. */
static size_t logs_size(const struct registration *registered, const struct evidence_demand *demand)
{
    uint64_t count = registered->progress.ima_count, size = IMA_LOG_SIZE_UNKNOWN;

    if (!demand->ima_log) {
        return 0;
    }
    if (count > 0) {
        size = count * IMA_ENTRY_SIZE_USUAL < IMA_LOG_SIZE_MAX ? count * IMA_ENTRY_SIZE_USUAL
                                                               : IMA_LOG_SIZE_MAX;
    }
    return evidence_is_direct((size_t)size) ? 0 : (size_t)size;
}

/* Is a verdict by what was in force before still good for a lease? */
static bool older_verdict_holds(const struct node *node, const struct manifest_policy *policy,
                                struct moment now)
{
    return now.date_s < in_force_last_end_s(policy, now.date_s) + OLDER_VERDICT_S_MAX ||
           now.steady_s < node->policy_since_s + OLDER_VERDICT_S_MAX;
}

/*
 * May the node be asked for all of its logs now? Short ones always, long ones while the others that
 * were asked leave room: who waits in a line with his evidence is not renewed meanwhile.
 */
static bool has_room(const struct node_server *server, size_t size)
{
    return size == 0 || (!server->evidence_budget.waiting.first &&
                         server->reappraisal_size + size <= REAPPRAISAL_SIZE_MAX);
}

/* Only what is new since the last appraisal; and all PCRs on which that rests, be it that nobody
 * asks for one of them now. */
static struct evidence_demand demand_of_news(const struct node_task *task)
{
    const struct appraisal_progress *progress = &task->registered.progress;
    struct evidence_demand demand = appraisal_demand(&task->policy->pcrs, &task->references);

    demand.event_log = false;
    demand.ima_entries_known = progress->ima_count;
    demand.pcr_mask |= progress->boot_pcr_mask;
    if (task->keeps_verdict) {
        demand.ima_log &= progress->ima_count > 0;
    }
    return demand;
}

/* After a change of policy or sets everything is appraised again, as soon as there is room for it;
 * else only what is new. */
static struct evidence_demand demand_of(struct node_session *session, const struct node *node)
{
    struct node_task *task = session->task;
    const struct registration *registered = &task->registered;
    const struct staged_verdicts *staged = session->server->config.staged_verdicts;
    struct evidence_demand demand = appraisal_demand(&task->policy->pcrs, &task->references);
    size_t size = logs_size(registered, &demand);
    bool is_current = verdict_is_current(task);

    /* A new leader does not know what the old one was told by staged sets. */
    if (!session->is_whole &&
        !(is_current &&
          staged_verdicts_are_complete(staged, node->name.text, &task->references.staged))) {
        session->is_whole =
            has_room(session->server, size) ||
            !(is_current || older_verdict_holds(node, task->policy,
                                                consensus_now(session->server->config.consensus)));
        if (!session->is_whole) {
            log_event(LOG_DEBUG, "reappraisal-put-off", "node=%s", node->name.text);
            task->keeps_verdict = !is_current;
            /* They would ask for more than was looked at. */
            task->references.staged.count = 0;
        }
    }
    if (!session->is_whole) {
        return demand_of_news(task);
    }
    task->reappraisal_size = size;
    session->server->reappraisal_size += size;
    return demand;
}

void node_renewal_challenge(struct node_session *session)
{
    const struct registry *registry = node_server_registry(session->server);
    const struct node *node = registry_node_by_registration(registry, session->registration_id);
    struct evidence_demand demand;
    struct renewal_binding binding;
    OWN(bytes) struct bytes message = {0};
    enum status status;

    if (!node || !node->registration.live) {
        return; /* The next look at all sessions ends it. */
    }
    /* Its certificate is of that epoch, and so would its quote be: no fault of the host. */
    if (node->registration.epoch != registry_perimeter(registry)->epoch) {
        session->refusal = refusal_make(REFUSAL_OLD_EPOCH, "registration %llu is of epoch %llu",
                                        (unsigned long long)session->registration_id,
                                        (unsigned long long)node->registration.epoch);
        node_session_refuse(session, &session->refusal);
        return;
    }
    status = use_policy(session, node);
    if (status == STATUS_EXPIRED) {
        session->refusal = node_policy_ended(session->task->policy);
        node_session_refuse(session, &session->refusal);
        return;
    }
    if (status != STATUS_OK) {
        node_task_end(session); /* It is asked again when the policy is there. */
        return;
    }
    demand = demand_of(session, node);
    demand.pcr_mask |= registration_more_pcrs(&session->task->references);
    entropy_fill(session->nonce, sizeof session->nonce);
    binding = binding_of(session);
    if (renewal_challenge(&binding, &demand, &message) != STATUS_OK) {
        return;
    }
    session->state = NODE_SESSION_RENEWING;
    node_session_send(session, TCCP__NODE_MESSAGE_KIND__RENEW_CHALLENGE, bytes_view(&message));
}

static void work_renewal(void *argument)
{
    struct node_session *session = argument;
    struct node_task *task = session->task;
    const struct registration *registered = &task->registered;
    struct renewal_binding binding = binding_of(session);
    struct boot_state previous = boot_of_registration(registered);
    const struct renewal_appraiser appraiser = {
        .policy = &task->policy->pcrs,
        .references = task->references,
        .is_whole = session->is_whole,
        .keeps_verdict = task->keeps_verdict,
        .more_pcrs = registration_more_pcrs(&task->references) |
                     (session->is_whole ? 0 : registered->progress.boot_pcr_mask),
        .ak_name = &registered->ak_name,
        .previous = &previous,
        .ret_space = &task->space,
        .now_s = time_wall_s(),
    };

    task->status = renewal_appraise(&binding, bytes_view(&task->input), &appraiser,
                                    &task->appraisal, &task->refusal);
    if (task->is_tapped) {
        struct digest qualifying = renewal_quote_input(&binding);

        node_tap_renewal(session, &qualifying);
    }
}

static void quarantined(void *argument, enum status status, const struct outcome *outcome)
{
    struct node_session *session = argument;
    const struct node *node;

    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        log_event(LOG_WARNING, "quarantine-not-committed", "registration=%llu reason=\"%s\"",
                  (unsigned long long)session->registration_id,
                  outcome ? refusal_name(outcome->verdict) : status_text(status));
    }
    if (!node_session_job_ended(session)) {
        return;
    }
    node = registry_node_by_registration(node_server_registry(session->server),
                                         session->registration_id);
    if (status == STATUS_OK && node && node->standing != NODE_GOOD) {
        node_session_keep(session, node);
    } else {
        node_session_refuse(session, &session->task->refusal);
    }
}

/* Evidence that is not acceptable any more: the node keeps what is left of its lease, and gets
 * nothing new. */
static void quarantine(struct node_session *session)
{
    const struct refusal *refusal = &session->task->refusal;
    struct command command = {.kind = COMMAND_NODE_QUARANTINED,
                              .rests = {.registration = session->registration_id}};

    (void)snprintf(command.node_quarantined.reason, sizeof command.node_quarantined.reason, "%s",
                   refusal_name(refusal->code));
    (void)snprintf(command.node_quarantined.detail, sizeof command.node_quarantined.detail, "%s",
                   refusal->detail);
    command.node_quarantined.finding = refusal->finding;
    session->has_job = true;
    consensus_propose(session->server->config.consensus, &command, quarantined, session);
}

static enum status batch_add(struct node_server *server, const struct renewal *item,
                             struct node_session *session)
{
    struct renewal_batch *batch = server->batch;

    if (!batch) {
        batch = server->batch = calloc(1, sizeof *batch);
        if (!batch) {
            return STATUS_NO_MEMORY;
        }
    }
    if (batch->count == batch->capacity) {
        size_t capacity = batch->capacity ? 2 * batch->capacity : 64;
        struct renewal *items = realloc(batch->items, capacity * sizeof *items);
        struct node_session **sessions;

        if (!items) {
            return STATUS_NO_MEMORY;
        }
        batch->items = items;
        sessions = realloc(batch->sessions, capacity * sizeof(struct node_session *));
        if (!sessions) {
            return STATUS_NO_MEMORY;
        }
        batch->sessions = sessions;
        batch->capacity = capacity;
    }
    batch->items[batch->count] = *item;
    batch->sessions[batch->count] = session;
    batch->count++;
    return STATUS_OK;
}

static void staged_note(const struct node_session *session)
{
    const struct node_server *server = session->server;
    const struct node *node =
        registry_node_by_registration(node_server_registry(server), session->registration_id);

    if (node) {
        staged_verdicts_note(server->config.staged_verdicts, node->name.text,
                             &session->task->references, session->is_whole, time_wall_s());
    }
}

/* Its evidence decides nothing; where it cannot be asked now, it is asked at the next tick. */
static void ask_again(struct node_session *session, bool is_whole)
{
    session->state = NODE_SESSION_LIVE;
    session->is_whole = is_whole;
    node_renewal_challenge(session);
}

/* Another manifest took effect while the evidence was on its way: what the old policy says of it,
 * good or bad, counts no more. */
static bool policy_has_moved(const struct node_session *session)
{
    const struct node *node = registry_node_by_registration(node_server_registry(session->server),
                                                            session->registration_id);

    return node && !digest_equal(&node->policy, &session->task->policy->digest);
}

/* Another set may have accepted the boot this time. */
static uint32_t traits_changed(const struct node_session *session)
{
    const struct node_task *task = session->task;

    if (registry_level(node_server_registry(session->server)) < LEVEL_HOST_PROFILE) {
        return 0;
    }
    return appraisal_traits(&task->appraisal, &task->in_force->bundle->root.id) ^
           (task->registered.traits & TRAITS_OF_SET);
}

/* It is empty unless the quote adds something, so that the usual renewal stays small. */
static struct tenancy_record tenancy_news(const struct node_session *session)
{
    const struct tenancy_record known = session->task->registered.tenancy;
    const struct tenancy_record shown = tenancy_of_quote(
        &session->task->appraisal.pcrs, registry_level(node_server_registry(session->server)));
    const struct tenancy_record merged = tenancy_record_merge(known, shown);

    return merged.is_quoted == known.is_quoted && digest_equal(&merged.value, &known.value)
               ? (struct tenancy_record){0}
               : shown;
}

static void done_renewal(struct node_session *session)
{
    const struct node_task *task = session->task;
    const struct boot_state *boot = &task->appraisal.boot;
    struct renewal item = {
        .registration = session->registration_id,
        .number = task->registered.renewal + 1,
        .boot = counters_of_boot(boot),
        .progress = progress_of_boot(boot),
        .tenancy = tenancy_news(session),
    };

    if (!task->keeps_verdict) {
        item.policy = task->policy->digest;
        item.traits_changed = traits_changed(session);
    }
    if (task->status == STATUS_OK || task->status == STATUS_REFUSED) {
        staged_note(session);
    }
    node_tap_end(session);
    if (session->state == NODE_SESSION_HELD) {
        return; /* Its node was found bad meanwhile: there is no renewal for it. */
    }
    if (policy_has_moved(session)) {
        ask_again(session, false);
        return;
    }
    if (task->status == STATUS_REFUSED) {
        quarantine(session);
        return;
    }
    if (task->status == STATUS_CONFLICT && !session->is_whole) {
        ask_again(session, true);
        return;
    }
    session->has_job = true; /* First: a flush may answer at once. */
    if (task->status != STATUS_OK || batch_add(session->server, &item, session)) {
        session->has_job = false;
        log_event(LOG_ERROR, "renewal-failed", "registration=%llu reason=\"%s\"",
                  (unsigned long long)session->registration_id, status_text(task->status));
        connection_close(session->connection);
        return;
    }
    if (session->server->batch->count >= BATCH_RENEWAL_COUNT_MAX) {
        node_renewal_flush(session->server);
    }
}

void node_renewal_evidence(struct node_session *session, struct bytes *payload)
{
    const struct node *node = registry_node_by_registration(node_server_registry(session->server),
                                                            session->registration_id);

    if (!node || !node->registration.live) {
        session->refusal = refusal_make(REFUSAL_REGISTRATION, "the registration has ended");
        node_session_refuse(session, &session->refusal);
        return;
    }
    leases_count_renewal(session->server->config.leases, session->registration_id, time_boot_ms());
    session->task->input = TAKE(*payload);
    node_tap_begin(session, session->is_whole);
    node_session_work(session, work_renewal, done_renewal);
}

/* --- commit --- */

static void renewed(struct node_session *session, uint64_t renewal)
{
    Tccp__RenewAccepted message = TCCP__RENEW_ACCEPTED__INIT;
    OWN(bytes) struct bytes bytes = {0};
    const struct node_server *server = session->server;
    uint64_t registration_id = session->registration_id;
    const struct node *node;

    message.registration_id = registration_id;
    message.renewal = renewal;
    message.lease_ms = lease_given_ms(session);
    if (protobuf_pack(&message.base, NODE_MESSAGE_SIZE_MAX, &bytes) != STATUS_OK) {
        connection_close(session->connection);
        return;
    }
    session->quoted = session->task->appraisal.pcrs;
    session->space = session->task->space;
    node_renewal_live(session);
    node_session_send(session, TCCP__NODE_MESSAGE_KIND__RENEW_ACCEPTED, bytes_view(&bytes));
    node = registry_node_by_registration(node_server_registry(server), registration_id);
    if (session->is_resumed && node) {
        session->is_resumed = false;
        server->vms.on_resumed(server->vms.argument, node);
    }
}

static void not_renewed(struct node_session *session, enum refusal_code verdict)
{
    const struct node *node = registry_node_by_registration(node_server_registry(session->server),
                                                            session->registration_id);

    if (node && node->registration.live && node->standing != NODE_GOOD) {
        node_session_keep(session, node);
        return;
    }
    if (node && node->registration.live && verdict == REFUSAL_STALE_VERSION) {
        ask_again(session, false); /* The policy moved between appraisal and commit. */
        return;
    }
    session->refusal = refusal_make(verdict, "renewal of registration %llu",
                                    (unsigned long long)session->registration_id);
    node_session_refuse(session, &session->refusal);
}

static void batch_free(struct renewal_batch *batch)
{
    free(batch->items);
    free(batch->sessions);
    free(batch);
}

static void batch_done(void *argument, enum status status, const struct outcome *outcome)
{
    struct renewal_batch *batch = argument;
    bool applied = status == STATUS_OK && outcome->verdict == REFUSAL_NONE;

    for (size_t i = 0; i < batch->count; i++) {
        struct node_session *session = batch->sessions[i];

        if (!node_session_job_ended(session)) {
            continue;
        }
        if (applied && outcome->items[i] == REFUSAL_NONE) {
            renewed(session, batch->items[i].number);
        } else if (status != STATUS_OK) {
            node_session_redirect(session);
        } else {
            not_renewed(session, applied ? outcome->items[i] : outcome->verdict);
        }
    }
    batch_free(batch);
}

void node_renewal_flush(struct node_server *server)
{
    struct renewal_batch *batch = server->batch;
    struct command command = {.kind = COMMAND_RENEWAL_BATCH};

    if (!batch) {
        return;
    }
    server->batch = NULL;
    registry_rest(node_server_registry(server), &command.rests);
    command.renewal_batch.count = batch->count;
    command.renewal_batch.items = batch->items;
    consensus_propose(server->config.consensus, &command, batch_done, batch);
}

void node_renewal_drop(struct node_server *server)
{
    struct renewal_batch *batch = server->batch;

    if (batch) {
        server->batch = NULL;
        for (size_t i = 0; i < batch->count; i++) {
            (void)node_session_job_ended(batch->sessions[i]);
        }
        batch_free(batch);
    }
}
