#include "tcd/reconcile/token/token_issuer.h"

#include "lib/base/message.h"
#include "lib/base/table.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"
#include "tcd/reconcile/health/health_checks.h"
#include "tcd/reconcile/token/peer_lists.h"
#include "tcd/reconcile/token/token_rules.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

/* Replies are dropped while a node's connection has this many bytes to send, so that they never
 * hold up its renewals. Guests ask again. */
enum { BACKLOG_SIZE_MAX = 256 * 1024 };

struct token_job {
    struct digest vm;
    uint64_t registration;
    struct token_request request;
    STAILQ_ENTRY(token_job) link;
};

struct token_issuer {
    const struct consensus *consensus;
    const struct keyring *keyring;
    struct node_link nodes;
    struct peer_lists *peers;

    STAILQ_HEAD(, token_job) queue;
    struct table queued; /* the same jobs by their VM */

    /* The jobs that wait for the barrier in flight. */
    size_t batch_count;
    struct token_job *batch[TOKEN_BATCH_COUNT_MAX];
    uint64_t batch_time_s;

    uint64_t issued_count, refused_count, barrier_count;
};

struct token_issuer *token_issuer_new(const struct consensus *consensus,
                                      const struct keyring *keyring, struct node_link nodes)
{
    struct token_issuer *issuer = malloc(sizeof *issuer);

    ASSERT(issuer);
    *issuer = (struct token_issuer){.consensus = consensus, .keyring = keyring, .nodes = nodes};
    issuer->peers = peer_lists_new();
    STAILQ_INIT(&issuer->queue);
    TABLE_INIT(&issuer->queued, struct token_job, vm);
    return issuer;
}

static struct token_job *dequeue(struct token_issuer *issuer)
{
    struct token_job *job = STAILQ_FIRST(&issuer->queue);

    STAILQ_REMOVE_HEAD(&issuer->queue, link);
    table_remove(&issuer->queued, &job->vm);
    return job;
}

void token_issuer_free(struct token_issuer *issuer)
{
    if (!issuer) {
        return;
    }
    while (!STAILQ_EMPTY(&issuer->queue)) {
        free(dequeue(issuer));
    }
    for (size_t i = 0; i < issuer->batch_count; i++) {
        free(issuer->batch[i]);
    }
    table_free(&issuer->queued);
    peer_lists_free(issuer->peers);
    free(issuer);
}

static void reply(struct token_issuer *issuer, const struct token_job *job,
                  enum token_decision decision, const char *token)
{
    Tccp__TokenReply message = TCCP__TOKEN_REPLY__INIT;
    OWN(wiped_bytes) struct bytes bytes = {0};

    if (!token_request_is_for_peers(&job->request)) {
        issuer->issued_count += decision == TOKEN_GRANTED;
        issuer->refused_count += decision != TOKEN_GRANTED;
    }
    message.vm = protobuf_data(digest_view(&job->vm));
    message.id = protobuf_string(job->request.id);
    message.token = protobuf_string(token);
    message.reason = protobuf_string(token_decision_name(decision));
    if (node_link_queued_size(&issuer->nodes, job->registration) < BACKLOG_SIZE_MAX &&
        protobuf_pack(&message.base, TOKEN_REPLY_SIZE_MAX, &bytes) == STATUS_OK) {
        (void)!node_link_send(&issuer->nodes, job->registration,
                              TCCP__NODE_MESSAGE_KIND__TOKEN_REPLY, bytes_view(&bytes));
    }
}

static enum token_decision decide(const struct token_issuer *issuer, const struct token_job *job)
{
    const struct registry *registry = consensus_registry(issuer->consensus);
    const struct vm *vm = registry_vm(registry, &job->vm);

    if (!consensus_leads(issuer->consensus)) {
        return TOKEN_NO_LEADER;
    }
    return token_request_is_for_peers(&job->request)
               ? peer_list_decide(registry, vm, job->registration)
               : token_decide(registry, vm, job->registration, time_wall_s());
}

/* Answers a granted request for peers. Returns false if that has to wait for a barrier. */
static bool peers_reply(struct token_issuer *issuer, const struct token_job *job, bool is_confirmed)
{
    const struct registry *registry = consensus_registry(issuer->consensus);
    const struct authority *authority = issuer->keyring->authority;
    const struct vm *vm = registry_vm(registry, &job->vm);
    const struct peer_list *list = peer_lists_get(issuer->peers, registry, authority, vm,
                                                  consensus_now(issuer->consensus).steady_s);
    OWN(wiped_bytes) struct bytes text = {0};

    if (list && strcmp(peer_list_version(list), job->request.nonce) == 0) {
        reply(issuer, job, TOKEN_GRANTED, peer_list_version(list));
    } else if (list && !is_confirmed) {
        return false;
    } else if (list && peer_list_print(list, authority, vm, &text) == STATUS_OK) {
        reply(issuer, job, TOKEN_GRANTED, (const char *)text.data);
    } else {
        reply(issuer, job, TOKEN_NOT_READY, "");
    }
    return true;
}

/* No token outlasts the endorsement of the key that signs it. */
static enum status sign(const struct token_issuer *issuer, const struct token_job *job,
                        struct bytes *ret_token)
{
    const struct registry *registry = consensus_registry(issuer->consensus);
    const struct in_force *in_force = consensus_in_force(issuer->consensus);
    const struct authority *authority = issuer->keyring->authority;
    struct token_claims claims = token_claims_of(registry, registry_vm(registry, &job->vm));
    OWN(bytes) struct bytes json = {0};

    if (!in_force || !authority_is_endorsed_by(authority, in_force->bundle) ||
        in_force->bundle->endorsement.not_after_s <= issuer->batch_time_s) {
        return STATUS_EXPIRED;
    }
    claims.perimeter_id = authority_scope(authority)->perimeter_id;
    claims.request = &job->request;
    claims.issued_at_s = issuer->batch_time_s;
    claims.expires_at_s = claims.issued_at_s + TOKEN_LIFETIME_S;
    if (claims.expires_at_s > in_force->bundle->endorsement.not_after_s) {
        claims.expires_at_s = in_force->bundle->endorsement.not_after_s;
    }
    entropy_fill(claims.unique_id, sizeof claims.unique_id);
    TRY(token_claims_print(&claims, &json));
    return authority_sign_token(authority, bytes_view(&json), ret_token);
}

static void job_finish(struct token_issuer *issuer, const struct token_job *job,
                       enum token_decision decision)
{
    OWN(bytes) struct bytes token = {0};

    if (decision != TOKEN_GRANTED) {
        reply(issuer, job, decision, "");
    } else if (token_request_is_for_peers(&job->request)) {
        (void)peers_reply(issuer, job, true);
    } else if (sign(issuer, job, &token) == STATUS_OK) {
        reply(issuer, job, TOKEN_GRANTED, (const char *)token.data);
    } else {
        reply(issuer, job, TOKEN_NO_LEADER, "");
    }
}

static void batch_finish(struct token_issuer *issuer, bool is_confirmed)
{
    for (size_t i = 0; i < issuer->batch_count; i++) {
        struct token_job *job = issuer->batch[i];

        job_finish(issuer, job, is_confirmed ? decide(issuer, job) : TOKEN_NO_LEADER);
        free(job);
    }
    issuer->batch_count = 0;
}

static void on_barrier(void *argument, enum status status);

static void batch_begin(struct token_issuer *issuer)
{
    while (issuer->batch_count == 0 && !STAILQ_EMPTY(&issuer->queue)) {
        while (issuer->batch_count < TOKEN_BATCH_COUNT_MAX && !STAILQ_EMPTY(&issuer->queue)) {
            issuer->batch[issuer->batch_count++] = dequeue(issuer);
        }
        issuer->batch_time_s = time_wall_s();
        if (consensus_leads(issuer->consensus) &&
            consensus_read(issuer->consensus, on_barrier, issuer) == STATUS_OK) {
            issuer->barrier_count++;
        } else {
            batch_finish(issuer, false);
        }
    }
}

static void on_barrier(void *argument, enum status status)
{
    batch_finish(argument, status == STATUS_OK);
    batch_begin(argument);
}

/* A VM's newer request takes the place of its older one. */
static void enqueue(struct token_issuer *issuer, const struct token_job *job)
{
    struct token_job *queued = table_find(&issuer->queued, &job->vm);

    if (!queued) {
        queued = calloc(1, sizeof *queued);
        ASSERT(queued);
        queued->vm = job->vm;
        table_insert(&issuer->queued, queued);
        STAILQ_INSERT_TAIL(&issuer->queue, queued, link);
    }
    queued->registration = job->registration;
    queued->request = job->request;
}

/* For a request that would otherwise be granted. */
static bool awaits_kernel_check(const struct token_issuer *issuer, struct health_checks *health,
                                const struct token_job *job, uint64_t since_reset_ms)
{
    const struct vm *vm = registry_vm(consensus_registry(issuer->consensus), &job->vm);

    return since_reset_ms != 0 && !token_request_is_for_peers(&job->request) &&
           health_policy_token_needs(&vm->policy.health, PROPERTY_RUNTIME) &&
           !health_checks_cover_boot(health, &job->vm, since_reset_ms);
}

void token_issuer_request(struct token_issuer *issuer, struct health_checks *health,
                          uint64_t registration, struct view payload)
{
    OWN(message)
    Tccp__TokenRequest *message = (Tccp__TokenRequest *)protobuf_unpack(
        &tccp__token_request__descriptor, payload, TOKEN_MESSAGE_SIZE_MAX);
    struct token_job job = {.registration = registration};
    enum token_decision decision = TOKEN_MALFORMED;

    if (!message || message->vm.len != sizeof job.vm.bytes) {
        return;
    }
    memcpy(job.vm.bytes, message->vm.data, sizeof job.vm.bytes);
    if (token_request_set(&job.request, view_string(message->id), view_string(message->audience),
                          view_string(message->nonce))) {
        decision = decide(issuer, &job);
    }
    if (decision == TOKEN_GRANTED &&
        awaits_kernel_check(issuer, health, &job, message->since_reset_ms)) {
        decision = TOKEN_NOT_CHECKED;
    }
    /* A refusal needs no barrier, and a node must not displace the requests of another's VMs. */
    if (decision != TOKEN_GRANTED) {
        reply(issuer, &job, decision, "");
        return;
    }
    if (token_request_is_for_peers(&job.request) && peers_reply(issuer, &job, false)) {
        return;
    }
    enqueue(issuer, &job);
    batch_begin(issuer);
}

void token_issuer_measure(const struct token_issuer *issuer, struct measures *measures)
{
    measures->values[MEASURE_TOKENS_ISSUED] = issuer->issued_count;
    measures->values[MEASURE_TOKENS_REFUSED] = issuer->refused_count;
    measures->values[MEASURE_TOKEN_BARRIERS] = issuer->barrier_count;
}
