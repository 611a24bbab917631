/*
 * Looks at the health of VMs, as the leader times them (docs/internals/health-protocol.md). A VM
 * has one look at a time, which serves all that was due or asked for when it began. All here can be
 * lost: a new leader looks anew, and owners ask again.
 */
#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdlib.h>
#include <string.h>

enum {
    ORDER_AGAIN_MS = 2000,
    ANSWER_PATIENCE_MS = 30000,
    LOOK_REST_MS = 200, /* between two looks: each stops the guest for a moment */
    /* A guest that waits for tokens is checked this often, so many times in a row at most. */
    TOKEN_RETRY_MS = 5000,
    TOKEN_RETRY_COUNT_MAX = 60,
    QUESTION_COUNT_MAX = 16,
};

enum look_state { LOOK_NONE, LOOK_ORDERED, LOOK_PROPOSED };

struct health_news {
    enum look_state state;
    struct health_look look;
    uint64_t begun_ms, told_ms;
    uint64_t looked_ms[PROPERTY_COUNT]; /* when its last look with a verdict began; 0: none did */
    unsigned unknown_count[PROPERTY_COUNT]; /* of its last verdicts in a row */
    unsigned question_count;
    unsigned served_count; /* the first so many, by the look that is open */
    struct health_question questions[QUESTION_COUNT_MAX];
};

/* --- questions --- */

/* An answer may bring the next question. */
static void answer_first(struct health_news *news, unsigned count, enum status status)
{
    struct health_question answered[QUESTION_COUNT_MAX];

    memcpy(answered, news->questions, count * sizeof *answered);
    news->question_count -= count;
    memmove(news->questions, news->questions + count, news->question_count * sizeof *answered);
    news->served_count = 0;
    for (unsigned i = 0; i < count; i++) {
        if (answered[i].answered) {
            answered[i].answered(answered[i].argument, status);
        }
    }
}

void vm_health_free(struct health_news *news, enum status status)
{
    if (news) {
        answer_first(news, news->question_count, status);
        free(news);
    }
}

static struct health_news *news_find(const struct vm_orders *orders, const struct digest *vm)
{
    const struct order_state *state = table_find(&orders->table, vm);

    return state ? state->health : NULL;
}

static struct health_news *news_make(struct vm_orders *orders, const struct vm *vm)
{
    struct order_state *state = vm_orders_state(orders, &vm->id);

    if (!state->health) {
        state->health = calloc(1, sizeof *state->health);
        ASSERT(state->health);
    }
    return state->health;
}

/* --- the end of a look --- */

struct verdicts_proposed {
    struct vm_orders *orders;
    struct digest vm, nonce;
};

static void log_response(const struct vm *vm, const struct health_news *news)
{
    for (unsigned i = 0; i < vm->health.event_count; i++) {
        const struct health_event *event = &vm->health.events[i];

        if (event->response != HEALTH_IGNORE && news->look.judges[event->property] &&
            event->sequence == health_watch_of(vm, event->property)->sequence) {
            log_event(LOG_WARNING, "vm-unhealthy", "vm=%s property=%s response=%s",
                      hex_short(digest_view(&vm->id)).text, health_property_name(event->property),
                      health_response_name(event->response));
        }
    }
}

/* Verdicts that were refused have lost a race: the VM is looked at again. */
static void verdicts_applied(void *argument, enum status status, const struct outcome *outcome)
{
    const struct verdicts_proposed proposed = *(struct verdicts_proposed *)argument;
    struct health_news *news = news_find(proposed.orders, &proposed.vm);
    const struct vm *vm;

    free(argument);
    if (!news || !digest_equal(&news->look.order.nonce, &proposed.nonce)) {
        return;
    }
    news->state = LOOK_NONE;
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        return;
    }
    vm = registry_vm(vm_orders_registry(proposed.orders), &proposed.vm);
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (news->look.judges[property]) {
            const struct health_watch *watch = health_watch_of(vm, property);
            const bool is_unknown = watch && watch->last.verdict == VERDICT_UNKNOWN;

            news->unknown_count[property] = is_unknown ? news->unknown_count[property] + 1 : 0;
            news->looked_ms[property] = news->begun_ms;
        }
    }
    log_response(vm, news);
    answer_first(news, news->served_count, STATUS_OK);
    if (vm->health.response != HEALTH_IGNORE) {
        vm_orders_look(proposed.orders, &proposed.vm);
    }
}

static void conclude(struct vm_orders *orders, const struct vm *vm, struct health_news *news,
                     const struct health_measurement *measurement)
{
    struct verdicts_proposed *proposed = malloc(sizeof *proposed);
    struct command command = {.kind = COMMAND_HEALTH_JUDGED,
                              .rests.generation = news->look.order.generation};

    ASSERT(proposed);
    *proposed = (struct verdicts_proposed){orders, vm->id, news->look.order.nonce};
    vm_health_judge(vm_orders_registry(orders), vm, &news->look, measurement,
                    &command.health_judged);
    news->state = LOOK_PROPOSED;
    consensus_propose(orders->config.consensus, &command, verdicts_applied, proposed);
}

/* While a VM moves there are moments in which its node cannot look. */
static bool is_worth_repeating(const struct vm_orders *orders, const struct vm *vm,
                               const struct health_measurement *measurement)
{
    const Tccp__MigrationProgress *progress = vm_orders_migration_progress(orders, vm);
    bool is_blind = false;

    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        const struct finding_names *findings = &measurement->readings[i].findings;

        /* The throttle cuts the guest's work into equal slices, which form a peak of their own. */
        if (i == PROPERTY_COVERT && progress && progress->throttle_percent > 0) {
            is_blind |= finding_names_have(findings, FOUND_TWO_PEAKS);
        } else if (health_verdict_of(findings, &vm->policy.health) == VERDICT_UNHEALTHY) {
            return false;
        }
        is_blind |= finding_names_have(findings, FOUND_NOT_RUNNING) ||
                    finding_names_have(findings, FOUND_NO_REGISTERS);
    }
    return is_blind && vm->state == VM_MIGRATING;
}

static enum status take_measurement(struct vm_orders *orders, const struct node *node,
                                    struct view message, struct digest *ret_vm,
                                    struct refusal *ret_refusal)
{
    const struct registration *registration = &node->registration;
    OWN(health_measurement) struct health_measurement measurement = {0};
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct health_news *news;
    const struct vm *vm;

    TRY(health_measurement_peek(message, ret_vm, ret_refusal));
    vm = registry_vm(vm_orders_registry(orders), ret_vm);
    if (!vm || vm->owner.registration != registration->id) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "this registration does not own the VM");
    }
    news = news_find(orders, ret_vm);
    if (!news || news->state != LOOK_ORDERED) {
        return STATUS_OK; /* An order that came twice is answered twice. */
    }
    TRY(public_key_parse((struct view){registration->tk_sign, registration->tk_sign_size},
                         &tk_sign));
    TRY(health_measurement_check(message, &news->look.order,
                                 authority_scope(orders->config.keyring->authority), tk_sign,
                                 &measurement, ret_refusal));
    if (!is_worth_repeating(orders, vm, &measurement)) {
        conclude(orders, vm, news, &measurement);
    }
    return STATUS_OK;
}

void vm_orders_health_measurement(struct vm_orders *orders, const struct node *node,
                                  struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = take_measurement(orders, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        vm_orders_log_failure("health-measurement-refused", &vm, status, &refusal);
    }
}

/* --- its beginning --- */

/* Otherwise a long period would prolong a grace period. */
static bool awaits_verdict_after_grace(const struct vm *vm, enum health_property property)
{
    const struct health_watch *watch = health_watch_of(vm, property);

    return watch && watch->time_s < vm->health.grace_until_s &&
           !health_has_grace(vm, time_wall_s());
}

/*
 * Tokens need a verdict of this generation, and that of a booting kernel is unknown. An unhealthy
 * verdict stands for its whole period. So does an unknown one that a rule counts, because more
 * checks would bring the rule's response forward.
 */
static uint64_t due_for_tokens_ms(const struct vm *vm, const struct health_news *news,
                                  enum health_property property)
{
    const struct health_watch *watch = health_watch_of(vm, property);
    const struct health_policy *policy = &vm->policy.health;

    if (!watch || !health_policy_token_needs(policy, property)) {
        return AGENDA_NEVER;
    }
    if (watch->generation != vm->generation) {
        return 0;
    }
    return watch->last.verdict == VERDICT_UNKNOWN && !policy->counts_unknown &&
                   news->unknown_count[property] <= TOKEN_RETRY_COUNT_MAX
               ? news->looked_ms[property] + TOKEN_RETRY_MS
               : AGENDA_NEVER;
}

static uint64_t property_due_ms(const struct vm *vm, const struct health_news *news,
                                enum health_property property)
{
    const uint64_t period_ms = health_period_s(vm, property) * UINT64_C(1000);
    const uint64_t looked_ms = news->looked_ms[property];

    if (period_ms == 0) {
        return AGENDA_NEVER;
    }
    if (looked_ms == 0 || awaits_verdict_after_grace(vm, property)) {
        return 0;
    }
    return min_u64(looked_ms + period_ms, due_for_tokens_ms(vm, news, property));
}

/* The node's nonce is over all that owners have given: their reports rest on what it has signed. */
static bool look_plan(const struct vm_orders *orders, const struct vm *vm,
                      const struct health_news *news, struct health_look *ret_look)
{
    struct health_look look = {.order = {.vm = vm->id,
                                         .generation = vm->generation,
                                         .registration = vm->owner.registration,
                                         .profile = vm->health.profile}};
    bool has_any = false;
    struct sha256 hash;

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        look.judges[property] = orders->now_ms >= property_due_ms(vm, news, property);
        for (unsigned i = 0; i < news->question_count; i++) {
            look.judges[property] |= news->questions[i].wants[property];
        }
        has_any |= look.judges[property];
    }
    if (!has_any) {
        return false;
    }
    entropy_fill(look.order.nonce.bytes, sizeof look.order.nonce.bytes);
    sha256_init(&hash);
    sha256_update(&hash, digest_view(&look.order.nonce));
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const struct health_watch *watch = health_watch_of(vm, property);

        if (watch) {
            look.nonces[property] = watch->nonce;
        }
        sha256_update(&hash, digest_view(&look.nonces[property]));
    }
    for (unsigned i = 0; i < news->question_count; i++) {
        sha256_update(&hash, digest_view(&news->questions[i].nonce));
    }
    look.order.nonce = sha256_final(&hash);
    *ret_look = look;
    return true;
}

/* False: the node has nothing to be asked for, or is not to be asked any more. */
static bool order_fill(const struct node *node, struct health_look *look)
{
    bool has_any = false;

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        look->order.wants[property] = look->judges[property] && vm_health_asks_node(node, property);
        has_any |= look->order.wants[property];
    }
    return has_any;
}

static void order_send(const struct vm_orders *orders, const struct health_order *order)
{
    OWN(bytes) struct bytes bytes = {0};

    /* It is repeated, and at last its VM is unknown. */
    if (health_order_make(order, &bytes) == STATUS_OK) {
        (void)!node_link_send(&orders->config.nodes, order->registration,
                              TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER, bytes_view(&bytes));
    }
}

/* Until then its node may not have the VM's key, or know of this generation. */
static bool is_settled(const struct vm *vm, const struct node *node)
{
    return vm->owner.registration == node->registration.id &&
           (vm->state == VM_MIGRATING ||
            (vm->state == VM_RUNNING && vm->granted_generation == vm->generation));
}

static void look_pursue(struct vm_orders *orders, const struct vm *vm, struct health_news *news)
{
    const struct node *node = registry_node(vm_orders_registry(orders), vm->owner.node);
    const bool can_ask =
        is_settled(vm, node) && node_link_reaches(&orders->config.nodes, node->registration.id);

    /* A busy leader may get here late, and must not blame a node that it has never asked. */
    if (can_ask && news->told_ms == 0 &&
        orders->now_ms + ORDER_AGAIN_MS > news->begun_ms + ANSWER_PATIENCE_MS) {
        news->begun_ms = orders->now_ms + ORDER_AGAIN_MS - ANSWER_PATIENCE_MS;
    }
    if (!order_fill(node, &news->look) || orders->now_ms > news->begun_ms + ANSWER_PATIENCE_MS) {
        conclude(orders, vm, news, NULL);
    } else if (can_ask && vm_orders_is_due(orders, &news->told_ms, ORDER_AGAIN_MS)) {
        order_send(orders, &news->look.order);
    }
}

static bool is_watched(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        if (vm->health.watches[i].period_s > 0) {
            return true;
        }
    }
    return vm->policy.health.rule_count > 0 || vm->policy.health.token_needs;
}

static uint64_t next_due_ms(const struct vm_orders *orders, const struct vm *vm,
                            const struct health_news *news)
{
    uint64_t due_ms = AGENDA_NEVER;

    /* A grace period ends by the wall clock, which can be set. */
    if (news->question_count > 0 || health_has_grace(vm, time_wall_s())) {
        return orders->now_ms;
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        due_ms = min_u64(due_ms, property_due_ms(vm, news, property));
    }
    return max_u64(due_ms, orders->now_ms);
}

uint64_t vm_health_look(struct vm_orders *orders, const struct vm *vm)
{
    const bool is_measurable = health_is_measurable(vm);
    struct health_news *news =
        is_measurable && is_watched(vm) ? news_make(orders, vm) : news_find(orders, &vm->id);

    if (!news || news->state == LOOK_PROPOSED) {
        return news ? orders->now_ms : AGENDA_NEVER;
    }
    /* When it runs again, all is due at once. */
    if (!is_measurable) {
        vm_health_free(TAKE(vm_orders_state(orders, &vm->id)->health), STATUS_REFUSED);
        return AGENDA_NEVER;
    }
    if (news->look.order.generation != vm->generation) {
        news->state = LOOK_NONE;
    }
    if (news->state == LOOK_NONE && orders->now_ms >= news->begun_ms + LOOK_REST_MS &&
        look_plan(orders, vm, news, &news->look)) {
        news->state = LOOK_ORDERED;
        news->begun_ms = orders->now_ms;
        news->told_ms = 0;
        news->served_count = news->question_count;
    }
    if (news->state == LOOK_ORDERED) {
        look_pursue(orders, vm, news);
        return orders->now_ms;
    }
    return next_due_ms(orders, vm, news);
}

enum status vm_orders_attest(struct vm_orders *orders, const struct vm *vm,
                             const struct health_question *question)
{
    struct health_news *news = news_make(orders, vm);

    ASSERT(health_is_measurable(vm));
    if (news->question_count == QUESTION_COUNT_MAX) {
        return STATUS_BUSY;
    }
    news->questions[news->question_count++] = *question;
    orders->now_ms = orders->config.now_ms();
    (void)vm_health_look(orders, vm);
    return STATUS_OK;
}
