#include "tcd/reconcile/health/health_checks.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/health/health_verdicts.h"

#include <stdlib.h>
#include <string.h>

enum {
    ORDER_AGAIN_MS = 2000,
    ANSWER_PATIENCE_MS = 30000,
    CHECK_GAP_MS = 200, /* between two checks: each stops the guest for a moment */
    /* A guest that waits for tokens is checked this often, so many times in a row at most. */
    TOKEN_RETRY_MS = 5000,
    TOKEN_RETRY_COUNT_MAX = 60,
    QUESTION_COUNT_MAX = 16,
};

enum check_state { CHECK_NONE, CHECK_ORDERED, CHECK_PROPOSED };

struct health_record {
    struct digest vm;
    enum check_state state;
    struct health_check check;
    uint64_t begun_ms, sent_ms;
    uint64_t checked_ms[PROPERTY_COUNT]; /* when its last check with a verdict began; 0: none did */
    unsigned unknown_count[PROPERTY_COUNT]; /* of its last verdicts in a row */
    unsigned question_count;
    unsigned served_count; /* the first so many, by the check that is open */
    struct health_question questions[QUESTION_COUNT_MAX];
};

/* --- questions --- */

/* An answer may bring the next question. */
static void answer_first(struct health_record *record, unsigned count, enum status status)
{
    struct health_question answered[QUESTION_COUNT_MAX];

    memcpy(answered, record->questions, count * sizeof *answered);
    record->question_count -= count;
    memmove(record->questions, record->questions + count,
            record->question_count * sizeof *answered);
    record->served_count = 0;
    for (unsigned i = 0; i < count; i++) {
        if (answered[i].answered) {
            answered[i].answered(answered[i].argument, status);
        }
    }
}

static void record_finalize(void *argument, enum status status)
{
    struct health_record *record = argument;

    answer_first(record, record->question_count, status);
}

struct health_checks {
    struct reconcile_context *context;
    struct migrations *migrations;
    const struct share_waits *waits;
    struct record_map *records;
};

struct health_checks *health_checks_new(struct reconcile_context *context,
                                        struct migrations *migrations,
                                        const struct share_waits *waits)
{
    struct health_checks *health = context_allocate(context, sizeof *health);

    *health = (struct health_checks){.context = context, .migrations = migrations, .waits = waits};
    health->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct health_record), record_finalize);
    return health;
}

/* --- the end of a check --- */

struct verdicts_proposed {
    struct health_checks *health;
    struct digest vm, nonce;
};

static void log_response(const struct vm *vm, const struct health_record *record)
{
    for (unsigned i = 0; i < vm->health.event_count; i++) {
        const struct health_event *event = &vm->health.events[i];

        if (event->response != HEALTH_IGNORE && record->check.judges[event->property] &&
            event->sequence == health_watch_of(vm, event->property)->sequence) {
            log_event(LOG_WARNING, "vm-unhealthy", "vm=%s property=%s response=%s",
                      hex_short(digest_view(&vm->id)).text, health_property_name(event->property),
                      health_response_name(event->response));
        }
    }
}

/* Verdicts that were refused have lost a race: the VM is checked again. */
static void verdicts_applied(void *argument, enum status status, const struct outcome *outcome)
{
    const struct verdicts_proposed proposed = *(struct verdicts_proposed *)argument;
    struct health_record *record = record_map_find(proposed.health->records, &proposed.vm);
    const struct vm *vm;

    free(argument);
    if (!record || !digest_equal(&record->check.order.nonce, &proposed.nonce)) {
        return;
    }
    record->state = CHECK_NONE;
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        return;
    }
    vm = registry_vm(context_registry(proposed.health->context), &proposed.vm);
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (record->check.judges[property]) {
            const struct health_watch *watch = health_watch_of(vm, property);
            const bool is_unknown = watch && watch->last.verdict == VERDICT_UNKNOWN;

            record->unknown_count[property] = is_unknown ? record->unknown_count[property] + 1 : 0;
            record->checked_ms[property] = record->begun_ms;
        }
    }
    log_response(vm, record);
    answer_first(record, record->served_count, STATUS_OK);
    if (vm->health.response != HEALTH_IGNORE) {
        context_visit(proposed.health->context, &proposed.vm);
    }
}

static void conclude(struct health_checks *health, const struct vm *vm,
                     struct health_record *record, const struct health_measurement *measurement)
{
    struct verdicts_proposed *proposed = malloc(sizeof *proposed);
    struct command command = {.kind = COMMAND_HEALTH_JUDGED,
                              .rests.generation = record->check.order.generation};

    ASSERT(proposed);
    *proposed = (struct verdicts_proposed){health, vm->id, record->check.order.nonce};
    health_verdicts_make(context_registry(health->context), vm, &record->check, measurement,
                         &command.health_judged);
    record->state = CHECK_PROPOSED;
    consensus_propose(health->context->consensus, &command, verdicts_applied, proposed);
}

/* While a VM moves there are moments in which its node cannot look. */
static bool is_worth_repeating(const struct health_checks *health, const struct vm *vm,
                               const struct health_measurement *measurement)
{
    const Tccp__MigrationProgress *progress = migrations_progress(health->migrations, vm);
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

static enum status handle_measurement(struct health_checks *health, const struct node *node,
                                      struct view message, struct digest *ret_vm,
                                      struct refusal *ret_refusal)
{
    const struct registration *registration = &node->registration;
    OWN(health_measurement) struct health_measurement measurement = {0};
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct health_record *record;
    const struct vm *vm;

    TRY(health_measurement_peek(message, ret_vm, ret_refusal));
    vm = registry_vm(context_registry(health->context), ret_vm);
    if (!vm || vm->owner.registration != registration->id) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "this registration does not own the VM");
    }
    record = record_map_find(health->records, ret_vm);
    if (!record || record->state != CHECK_ORDERED) {
        return STATUS_OK; /* An order that came twice is answered twice. */
    }
    TRY(public_key_parse((struct view){registration->tk_sign, registration->tk_sign_size},
                         &tk_sign));
    TRY(health_measurement_check(message, &record->check.order,
                                 authority_scope(health->context->keyring->authority), tk_sign,
                                 &measurement, ret_refusal));
    if (!is_worth_repeating(health, vm, &measurement)) {
        conclude(health, vm, record, &measurement);
    }
    return STATUS_OK;
}

void health_checks_receive(struct health_checks *health, const struct node *node,
                           struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = handle_measurement(health, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        log_vm_failure("health-measurement-refused", &vm, status, &refusal);
    }
}

/* --- its beginning --- */

/* Otherwise a long period would prolong a grace period. */
static bool awaits_verdict_after_grace(const struct vm *vm, enum health_property property,
                                       struct moment now)
{
    const struct health_watch *watch = health_watch_of(vm, property);

    return watch && vm->health.grace_until_s != 0 &&
           watch->time_s < moment_date_of(now, vm->health.grace_until_s) &&
           !health_has_grace(vm, now.steady_s);
}

/*
 * Tokens need a verdict of this generation, and that of a booting kernel is unknown. An unhealthy
 * verdict stands for its whole period. So does an unknown one that a rule counts, because more
 * checks would bring the rule's response forward.
 */
static uint64_t due_for_tokens_ms(const struct vm *vm, const struct health_record *record,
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
                   record->unknown_count[property] <= TOKEN_RETRY_COUNT_MAX
               ? record->checked_ms[property] + TOKEN_RETRY_MS
               : AGENDA_NEVER;
}

static uint64_t property_due_ms(const struct vm *vm, const struct health_record *record,
                                enum health_property property, struct moment now)
{
    const uint64_t period_ms = health_period_s(vm, property) * UINT64_C(1000);
    const uint64_t checked_ms = record->checked_ms[property];

    if (period_ms == 0) {
        return AGENDA_NEVER;
    }
    if (checked_ms == 0 || awaits_verdict_after_grace(vm, property, now)) {
        return 0;
    }
    return min_u64(checked_ms + period_ms, due_for_tokens_ms(vm, record, property));
}

/* The node's nonce is over all that owners have given: their reports rest on what it has signed. */
static bool check_plan(const struct health_checks *health, const struct vm *vm,
                       const struct health_record *record, struct health_check *ret_check)
{
    struct health_check check = {.order = {.vm = vm->id,
                                           .generation = vm->generation,
                                           .registration = vm->owner.registration,
                                           .profile = vm->health.profile}};
    bool has_any = false;
    struct sha256 hash;

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        check.judges[property] =
            health->context->now_ms >=
            property_due_ms(vm, record, property, consensus_now(health->context->consensus));
        for (unsigned i = 0; i < record->question_count; i++) {
            check.judges[property] |= record->questions[i].wants[property];
        }
        has_any |= check.judges[property];
    }
    if (!has_any) {
        return false;
    }
    entropy_fill(check.order.nonce.bytes, sizeof check.order.nonce.bytes);
    sha256_init(&hash);
    sha256_update(&hash, digest_view(&check.order.nonce));
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const struct health_watch *watch = health_watch_of(vm, property);

        if (watch) {
            check.nonces[property] = watch->nonce;
        }
        sha256_update(&hash, digest_view(&check.nonces[property]));
    }
    for (unsigned i = 0; i < record->question_count; i++) {
        sha256_update(&hash, digest_view(&record->questions[i].nonce));
    }
    check.order.nonce = sha256_final(&hash);
    *ret_check = check;
    return true;
}

/* False: the node has nothing to be asked for, or is not to be asked any more. */
static bool order_fill(const struct node *node, struct health_check *check)
{
    bool has_any = false;

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        check->order.wants[property] =
            check->judges[property] && health_verdicts_need_node(node, property);
        has_any |= check->order.wants[property];
    }
    return has_any;
}

static void order_send(const struct health_checks *health, const struct health_order *order)
{
    OWN(bytes) struct bytes bytes = {0};

    /* It is repeated, and at last its VM is unknown. */
    if (health_order_make(order, &bytes) == STATUS_OK) {
        (void)!node_link_send(&health->context->nodes, order->registration,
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

static void check_pursue(struct health_checks *health, const struct vm *vm,
                         struct health_record *record)
{
    const struct node *node = registry_node(context_registry(health->context), vm->owner.node);
    const bool can_ask = is_settled(vm, node) && context_reaches(health->context, node);

    /* A busy leader may get here late, and must not blame a node that it has never asked. */
    if (can_ask && record->sent_ms == 0 &&
        health->context->now_ms + ORDER_AGAIN_MS > record->begun_ms + ANSWER_PATIENCE_MS) {
        record->begun_ms = health->context->now_ms + ORDER_AGAIN_MS - ANSWER_PATIENCE_MS;
    }
    if (!order_fill(node, &record->check) ||
        health->context->now_ms > record->begun_ms + ANSWER_PATIENCE_MS) {
        conclude(health, vm, record, NULL);
    } else if (can_ask && context_is_due(health->context, &record->sent_ms, ORDER_AGAIN_MS)) {
        order_send(health, &record->check.order);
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

static uint64_t next_due_ms(const struct health_checks *health, const struct vm *vm,
                            const struct health_record *record)
{
    uint64_t due_ms = AGENDA_NEVER;

    if (record->question_count > 0 ||
        health_has_grace(vm, consensus_now(health->context->consensus).steady_s)) {
        return health->context->now_ms;
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        due_ms = min_u64(due_ms, property_due_ms(vm, record, property,
                                                 consensus_now(health->context->consensus)));
    }
    return max_u64(due_ms, health->context->now_ms);
}

uint64_t health_checks_reconcile(struct health_checks *health, const struct vm *vm)
{
    const bool is_measurable =
        health_is_measurable(vm) && !share_waits_on(health->waits, vm, vm->owner.node);
    struct health_record *record = is_measurable && is_watched(vm)
                                       ? record_map_get(health->records, &vm->id)
                                       : record_map_find(health->records, &vm->id);

    if (!record || record->state == CHECK_PROPOSED) {
        return record ? health->context->now_ms : AGENDA_NEVER;
    }
    /* When it runs again, all is due at once. */
    if (!is_measurable) {
        schedule_visit(&health->context->schedule, &vm->id, health->context->now_ms);
        record_map_remove(health->records, &vm->id, STATUS_REFUSED);
        return AGENDA_NEVER;
    }
    if (record->check.order.generation != vm->generation) {
        record->state = CHECK_NONE;
    }
    if (record->state == CHECK_NONE && health->context->now_ms >= record->begun_ms + CHECK_GAP_MS &&
        check_plan(health, vm, record, &record->check)) {
        record->state = CHECK_ORDERED;
        record->begun_ms = health->context->now_ms;
        record->sent_ms = 0;
        record->served_count = record->question_count;
    }
    if (record->state == CHECK_ORDERED) {
        check_pursue(health, vm, record);
        return health->context->now_ms;
    }
    return next_due_ms(health, vm, record);
}

enum status health_checks_request(struct health_checks *health, const struct vm *vm,
                                  const struct health_question *question)
{
    struct health_record *record = record_map_get(health->records, &vm->id);

    ASSERT(health_is_measurable(vm));
    if (record->question_count == QUESTION_COUNT_MAX) {
        return STATUS_BUSY;
    }
    record->questions[record->question_count++] = *question;
    health->context->now_ms = health->context->clock_ms();
    (void)health_checks_reconcile(health, vm);
    return STATUS_OK;
}

bool health_checks_cover_boot(struct health_checks *health, const struct digest *vm,
                              uint64_t since_reset_ms)
{
    struct health_record *record = record_map_find(health->records, vm);
    const uint64_t now_ms = health->context->clock_ms();

    /* Without a record, everything is due as soon as the VM can be measured. */
    if (!record || record->checked_ms[PROPERTY_RUNTIME] == 0) {
        return false;
    }
    if (now_ms - record->checked_ms[PROPERTY_RUNTIME] < since_reset_ms) {
        return true;
    }
    record->checked_ms[PROPERTY_RUNTIME] = 0;
    schedule_visit(&health->context->schedule, vm, now_ms);
    return false;
}
