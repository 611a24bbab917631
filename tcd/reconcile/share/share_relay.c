#include "tcd/reconcile/share/share_relay.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"

#include <stdlib.h>
#include <string.h>

enum {
    ROUND_LIFETIME_MS = 30000, /* in one state */
    COST_MIN_MS = 10,          /* that a quote counts for, which also limits the evidence's bytes */
    COST_MAX_MS = 2000,
    BURST_MS = 2000,
    NODE_QUEUE_SIZE_MAX = 256 * 1024, /* Renewals and grants queue behind these bytes. */
};

enum round_state { ROUND_QUEUED, ROUND_SENT, ROUND_QUOTED, ROUND_RELEASING };

struct round {
    TAILQ_ENTRY(round) link;
    enum round_state state;
    uint8_t nonce[SHARE_NONCE_SIZE];
    struct share_caller caller;
    struct digest customer;
    struct bytes message; /* that is still to be passed on: challenge, evidence or release */
    uint64_t since_ms, cost_ms;
    share_quoted done; /* NULL while no request is held */
    void *argument;
    uint64_t held_until_ms;
};

struct node_queue {
    uint64_t registration;
    TAILQ_HEAD(, round) rounds;
    struct round *sent;
    uint64_t idle_at_ms; /* when the TPM will have rested for as long as it has worked */
};

struct share_relay {
    struct reconcile_context *context;
    struct share_waits *waits;
    struct table queues;
};

struct share_relay *share_relay_new(struct reconcile_context *context, struct share_waits *waits)
{
    struct share_relay *relay = context_allocate(context, sizeof *relay);

    *relay = (struct share_relay){.context = context, .waits = waits};
    TABLE_INIT(&relay->queues, struct node_queue, registration);
    return relay;
}

static void round_answer(struct round *round, enum status status, struct view evidence)
{
    const share_quoted done = TAKE(round->done);

    if (done) {
        done(round->argument, status, evidence);
    }
}

static void round_end(struct node_queue *queue, struct round *round, enum status status)
{
    TAILQ_REMOVE(&queue->rounds, round, link);
    if (queue->sent == round) {
        queue->sent = NULL;
    }
    round_answer(round, status, (struct view){0});
    bytes_free(&round->message);
    ASSERT(TAILQ_FIRST(&queue->rounds) != round); /* The static analyzer cannot see that. */
    free(round);
}

static struct round *round_find(const struct node_queue *queue, const struct share_caller *caller,
                                const uint8_t nonce[SHARE_NONCE_SIZE])
{
    struct round *round = queue ? TAILQ_FIRST(&queue->rounds) : NULL;

    while (round && (memcmp(round->nonce, nonce, SHARE_NONCE_SIZE) != 0 ||
                     !digest_equal(&round->caller.key_id, &caller->key_id))) {
        round = TAILQ_NEXT(round, link);
    }
    return round;
}

static void queue_free(struct share_relay *relay, uint64_t registration, enum status status)
{
    struct node_queue *queue = table_remove(&relay->queues, &registration);

    while (queue && !TAILQ_EMPTY(&queue->rounds)) {
        round_end(queue, TAILQ_FIRST(&queue->rounds), status);
    }
    free(queue);
}

/* --- to the node --- */

static void queue_charge(struct node_queue *queue, uint64_t begun_ms, uint64_t cost_ms)
{
    queue->idle_at_ms = max_u64(queue->idle_at_ms, begun_ms) + 2 * cost_ms;
}

/* Moves the customer's rounds behind those of all others. */
static void queue_rotate(struct node_queue *queue, struct digest customer)
{
    TAILQ_HEAD(, round) served = TAILQ_HEAD_INITIALIZER(served);

    for (struct round *round = TAILQ_FIRST(&queue->rounds), *next; round; round = next) {
        next = TAILQ_NEXT(round, link);
        if (digest_equal(&round->customer, &customer)) {
            TAILQ_REMOVE(&queue->rounds, round, link);
            TAILQ_INSERT_TAIL(&served, round, link);
        }
    }
    TAILQ_CONCAT(&queue->rounds, &served, link);
}

/* Another copy of the service may have answered while this challenge was queued. */
static enum status challenge_send(struct share_relay *relay, const struct node_queue *queue,
                                  const struct round *round)
{
    struct share_challenge challenge;
    struct digest customer;

    TRY(share_challenge_parse(bytes_view(&round->message), &challenge));
    TRY(share_waits_check(relay->waits, &round->caller, queue->registration, &challenge.vms, true,
                          &customer, NULL));
    return node_link_send(&relay->context->nodes, queue->registration,
                          TCCP__NODE_MESSAGE_KIND__SHARE_CHALLENGE, bytes_view(&round->message));
}

static struct round *queue_next(const struct node_queue *queue)
{
    struct round *round = TAILQ_FIRST(&queue->rounds);

    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): round_end() unlinks a round before its free(). */
    while (round && round->state != ROUND_RELEASING &&
           (round->state != ROUND_QUEUED || !round->done || queue->sent)) {
        round = TAILQ_NEXT(round, link);
    }
    return round;
}

static void queue_run(struct share_relay *relay, struct node_queue *queue)
{
    const struct node_link *link = &relay->context->nodes;
    const uint64_t now_ms = relay->context->clock_ms();
    struct round *round;

    while (queue->idle_at_ms <= now_ms + BURST_MS &&
           node_link_queued_size(link, queue->registration) < NODE_QUEUE_SIZE_MAX &&
           (round = queue_next(queue))) {
        queue_rotate(queue, round->customer);
        if (round->state == ROUND_RELEASING) {
            /* The node does not say how long a release takes, so it counts like its quote. If it is
             * lost, its VMs are offered again. */
            queue_charge(queue, now_ms, round->cost_ms);
            round_end(queue, round,
                      node_link_send(link, queue->registration,
                                     TCCP__NODE_MESSAGE_KIND__SHARE_RELEASE,
                                     bytes_view(&round->message)));
        } else if (challenge_send(relay, queue, round) == STATUS_OK) {
            bytes_free(&round->message);
            round->state = ROUND_SENT;
            round->since_ms = now_ms;
            queue->sent = round;
        } else {
            round_end(queue, round, STATUS_NOT_FOUND);
        }
    }
}

/* --- from callers --- */

static unsigned rounds_of(const struct node_queue *queue, const struct digest *customer)
{
    unsigned count = 0;

    for (const struct round *round = TAILQ_FIRST(&queue->rounds); round;
         round = TAILQ_NEXT(round, link)) {
        count += digest_equal(&round->customer, customer);
    }
    return count;
}

static struct node_queue *queue_get(struct share_relay *relay, uint64_t registration)
{
    struct node_queue *queue = table_find(&relay->queues, &registration);

    if (!queue) {
        queue = calloc(1, sizeof *queue);
        ASSERT(queue);
        queue->registration = registration;
        TAILQ_INIT(&queue->rounds);
        table_insert(&relay->queues, queue);
    }
    return queue;
}

/* Evidence is large, so it is handed out only once. */
static void evidence_deliver(struct round *round)
{
    if (round->done && round->state >= ROUND_QUOTED) {
        const bool has_evidence = round->state == ROUND_QUOTED && round->message.size > 0;

        round_answer(round, has_evidence ? STATUS_OK : STATUS_NOT_FOUND,
                     bytes_view(&round->message));
        if (has_evidence) {
            bytes_free(&round->message);
        }
    }
}

enum status share_relay_challenge(struct share_relay *relay, const struct share_caller *caller,
                                  uint64_t registration, struct view message, share_quoted done,
                                  void *argument, struct refusal *ret_refusal)
{
    struct share_challenge challenge;
    struct node_queue *queue;
    struct digest customer;
    struct round *round;

    if (share_challenge_parse(message, &challenge) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the challenge for a key share");
    }
    TRY(share_waits_check(relay->waits, caller, registration, &challenge.vms, true, &customer,
                          ret_refusal));
    queue = queue_get(relay, registration);
    round = round_find(queue, caller, challenge.nonce);
    if (!round) {
        struct bytes copy = {0};

        if (rounds_of(queue, &customer) >= SHARE_ROUNDS_OF_CUSTOMER_MAX) {
            return refuse(ret_refusal, REFUSAL_RATE,
                          "that node has %d of the customer's challenges",
                          SHARE_ROUNDS_OF_CUSTOMER_MAX);
        }
        TRY(bytes_copy(message, &copy));
        round = malloc(sizeof *round);
        ASSERT(round);
        *round = (struct round){.caller = *caller,
                                .customer = customer,
                                .message = copy,
                                .since_ms = relay->context->clock_ms()};
        memcpy(round->nonce, challenge.nonce, sizeof round->nonce);
        TAILQ_INSERT_TAIL(&queue->rounds, round, link);
    }
    round_answer(round, STATUS_OK, (struct view){0});
    round->done = done;
    round->argument = argument;
    round->held_until_ms = relay->context->clock_ms() + SHARE_HOLD_MAX_MS;
    evidence_deliver(round);
    queue_run(relay, queue);
    return STATUS_OK;
}

enum status share_relay_release(struct share_relay *relay, const struct share_caller *caller,
                                uint64_t registration, struct view message,
                                struct refusal *ret_refusal)
{
    OWN(share_release) struct share_release release = {0};
    struct node_queue *queue = table_find(&relay->queues, &registration);
    struct digest customer;
    struct round *round;
    enum status status;

    if (share_release_parse(message, &release) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the release of a key share");
    }
    round = round_find(queue, caller, release.nonce);
    if (!round || round->state != ROUND_QUOTED) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no quote of that node awaits this release");
    }
    bytes_free(&round->message);
    status = share_waits_check(relay->waits, caller, registration, &release.vms, false, &customer,
                               ret_refusal);
    if (status == STATUS_OK) {
        status = bytes_copy(message, &round->message);
    }
    if (status != STATUS_OK) {
        round_end(queue, round, status);
        return status;
    }
    round->state = ROUND_RELEASING;
    round->since_ms = relay->context->clock_ms();
    share_waits_released(relay->waits, registration, &release.vms);
    queue_run(relay, queue);
    return STATUS_OK;
}

/* --- from the node --- */

void share_relay_receive(struct share_relay *relay, const struct node *node, struct view message)
{
    OWN(share_evidence) struct share_evidence evidence = {0};
    struct node_queue *queue = table_find(&relay->queues, &node->registration.id);
    struct round *round = queue ? queue->sent : NULL;
    const uint64_t now_ms = relay->context->clock_ms();

    if (!round || share_evidence_parse(message, &evidence) != STATUS_OK ||
        memcmp(evidence.nonce, round->nonce, SHARE_NONCE_SIZE) != 0 ||
        bytes_copy(message, &round->message) != STATUS_OK) {
        log_event(LOG_NOTICE, "share-evidence-ignored", "node=%s", node->name.text);
        return;
    }
    round->cost_ms = min_u64(max_u64(now_ms - round->since_ms, COST_MIN_MS), COST_MAX_MS);
    queue_charge(queue, now_ms - min_u64(round->cost_ms, now_ms - round->since_ms), round->cost_ms);
    queue->sent = NULL;
    round->state = ROUND_QUOTED;
    round->since_ms = now_ms;
    evidence_deliver(round);
    queue_run(relay, queue);
}

void share_relay_tick(struct share_relay *relay)
{
    const uint64_t now_ms = relay->context->clock_ms();
    struct node_queue *queue;
    size_t cursor = 0;

    while ((queue = table_next(&relay->queues, &cursor))) {
        for (struct round *round = TAILQ_FIRST(&queue->rounds), *next; round; round = next) {
            next = TAILQ_NEXT(round, link);
            if (now_ms - round->since_ms >= ROUND_LIFETIME_MS) {
                round_end(queue, round, STATUS_NOT_FOUND);
            } else if (now_ms >= round->held_until_ms) {
                round_answer(round, STATUS_OK, (struct view){0});
            }
        }
        queue_run(relay, queue);
        if (!node_link_reaches(&relay->context->nodes, queue->registration) ||
            (TAILQ_EMPTY(&queue->rounds) && queue->idle_at_ms <= now_ms)) {
            queue_free(relay, queue->registration, STATUS_NOT_FOUND);
        }
    }
}

void share_relay_forget(struct share_relay *relay, const struct node *node)
{
    queue_free(relay, node->registration.id, STATUS_NOT_FOUND);
}

void share_relay_clear(struct share_relay *relay, enum status status)
{
    const struct node_queue *queue;

    while ((queue = table_first(&relay->queues))) {
        queue_free(relay, queue->registration, status);
    }
    table_free(&relay->queues);
    TABLE_INIT(&relay->queues, struct node_queue, registration);
}
