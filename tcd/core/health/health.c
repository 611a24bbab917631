#include "tcd/core/health/health.h"

#include "lib/perimeter/era.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

enum {
    CURRENT_S = 300,  /* for which a verdict is current at least */
    PERIOD_COUNT = 2, /* ... and so many periods, because one check may be late or lost */
};

/* --- reading --- */

static struct health_watch *watch_find(const struct vm *vm, enum health_property property)
{
    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        if (vm->health.watches[i].property == property) {
            return &vm->health.watches[i];
        }
    }
    return NULL;
}

const struct health_watch *health_watch_of(const struct vm *vm, enum health_property property)
{
    return watch_find(vm, property);
}

uint32_t health_period_s(const struct vm *vm, enum health_property property)
{
    const struct health_watch *watch = watch_find(vm, property);
    const uint32_t sealed_s = health_policy_period_s(&vm->policy.health, property);

    return watch && watch->period_s && (!sealed_s || watch->period_s < sealed_s) ? watch->period_s
                                                                                 : sealed_s;
}

bool health_holds(const struct vm *vm)
{
    return vm->health.response >= HEALTH_SUSPEND;
}

bool health_is_measurable(const struct vm *vm)
{
    return (vm->state == VM_RUNNING || vm->state == VM_MIGRATING || vm->state == VM_RESUMING) &&
           !health_holds(vm) && !vm_runs_rescue(vm);
}

bool health_has_grace(const struct vm *vm, uint64_t steady_s)
{
    return steady_s < vm->health.grace_until_s && !vm_has_ended(vm);
}

bool health_is_stale(const struct vm *vm, const struct health_watch *watch, uint64_t now_s)
{
    const uint64_t periods_s = PERIOD_COUNT * (uint64_t)health_period_s(vm, watch->property);

    if (health_holds(vm) && watch->property == vm->health.cause) {
        return false;
    }
    return !date_is_recent(watch->time_s, now_s, periods_s > CURRENT_S ? periods_s : CURRENT_S);
}

const struct health_watch *health_worst(const struct vm *vm, uint64_t now_s)
{
    const struct health_watch *worst = NULL;

    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        const struct health_watch *watch = &vm->health.watches[i];

        if (watch->generation >= vm->start_generation &&
            (!worst || watch->last.verdict > worst->last.verdict ||
             (watch->last.verdict == worst->last.verdict && health_is_stale(vm, worst, now_s)))) {
            worst = watch;
        }
    }
    return worst;
}

bool health_is_consistent(const struct vm *vm)
{
    const struct vm_health *health = &vm->health;

    for (unsigned i = 0; i < health->watch_count; i++) {
        const struct health_watch *watch = &health->watches[i];

        if (watch_find(vm, watch->property) != watch || watch->sequence > health->sequence ||
            watch->generation > vm->generation ||
            (watch->sequence == 0) != (watch->last.verdict == VERDICT_NONE) ||
            (watch->sequence == 0) != (watch->generation == 0)) {
            return false;
        }
    }
    return health->response == HEALTH_IGNORE ||
           (health->response != HEALTH_NOTIFY && watch_find(vm, health->cause));
}

/* --- what changes it --- */

static struct health_watch *watch_make(struct vm *vm, enum health_property property)
{
    struct vm_health *health = &vm->health;
    struct health_watch *watch = watch_find(vm, property);

    if (!watch) {
        health->watches = reallocarray(health->watches, health->watch_count + 1, sizeof *watch);
        ASSERT(health->watches);
        watch = &health->watches[health->watch_count++];
        *watch = (struct health_watch){.property = property};
    }
    return watch;
}

void health_hold(struct vm *vm, enum health_property cause)
{
    if (!health_holds(vm)) {
        vm->health.cause = watch_make(vm, cause)->property;
        vm->health.response = HEALTH_SUSPEND;
    }
}

/* The oldest one makes room. */
static void event_add(const struct registry *registry, struct vm *vm,
                      const struct health_watch *watch, enum health_response response)
{
    struct vm_health *health = &vm->health;
    const char *findings = watch->last.findings.text;
    struct health_event *event;

    if (health->event_count == HEALTH_EVENT_COUNT_MAX) {
        memmove(health->events, health->events + 1, --health->event_count * sizeof *event);
    }
    health->events = reallocarray(health->events, health->event_count + 1, sizeof *event);
    ASSERT(health->events);
    event = &health->events[health->event_count++];
    *event = (struct health_event){.property = watch->property,
                                   .verdict = watch->last.verdict,
                                   .response = response,
                                   .sequence = watch->sequence,
                                   .time_s = registry_now(registry).date_s};
    state_text(event->findings, sizeof event->findings, findings);
    if (strlen(findings) >= sizeof event->findings && strrchr(event->findings, ' ')) {
        *strrchr(event->findings, ' ') = '\0';
    }
}

void health_begin_anew(struct vm *vm)
{
    vm->health.response = HEALTH_IGNORE;
    vm->health.cause = 0;
    vm->health.grace_until_s = 0;
    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        vm->health.watches[i].in_a_row = 0;
    }
}

void health_continue_boot(struct vm *vm, uint64_t former_start)
{
    struct kernel_baseline *baseline = &vm->health.baseline;

    if (baseline->start_generation != 0 && baseline->start_generation == former_start) {
        baseline->start_generation = vm->start_generation;
        /* As after a migration, the new QEMU knows nothing of a reset since the last scan. */
        baseline->node = 0;
    }
    if (vm->health.exposed_generation != 0 && vm->health.exposed_generation >= former_start) {
        vm->health.exposed_generation = vm->start_generation;
    }
}

void health_cannot_move(const struct registry *registry, struct vm *vm)
{
    if (vm->health.response == HEALTH_MIGRATE) {
        vm->health.response = HEALTH_SUSPEND;
        event_add(registry, vm, watch_find(vm, vm->health.cause), HEALTH_SUSPEND);
    }
}

void health_migration_closed(const struct registry *registry, struct vm *vm, bool is_done)
{
    if (registry_level(registry) >= LEVEL_HEALTH &&
        (node_find(registry, vm->owner.node)->standing != NODE_GOOD ||
         node_find(registry, vm->peer.node)->standing != NODE_GOOD)) {
        vm->health.exposed_generation = vm->generation;
    }
    if (!is_done) {
        health_cannot_move(registry, vm);
        return;
    }
    /* What the host was to blame for is left behind. */
    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        if (health_property_is_the_hosts(vm->health.watches[i].property)) {
            vm->health.watches[i].in_a_row = 0;
        }
    }
    if (vm->health.response == HEALTH_MIGRATE) {
        vm->health.response = HEALTH_IGNORE;
        vm->health.cause = 0;
    }
}

void health_forget(struct vm *vm)
{
    for (unsigned i = 0; i < vm->health.watch_count; i++) {
        bytes_free(&vm->health.watches[i].details);
    }
    free(vm->health.watches);
    free(vm->health.events);
    vm->health = (struct vm_health){0};
}

/* --- HEALTH_WATCHED, HEALTH_PROFILED --- */

static enum refusal_code check_guest(struct registry *registry, const struct vm *vm)
{
    return vm_has_setup(vm)
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE,
                              "it was launched by or on an earlier release: launch it anew");
}

enum refusal_code health_watch(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct health_subscription *subscription = &command->health_watched;

    TRY_VERDICT(check_guest(registry, vm));
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (subscription->properties & 1U << property) {
            struct health_watch *watch = watch_make(vm, property);

            watch->period_s = subscription->period_s;
            watch->nonce = subscription->nonce;
        }
    }
    vm_note_aside(registry, vm);
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (subscription->properties & 1U << property) {
            audit_text(registry, "property", health_property_name(property));
        }
    }
    audit_number(registry, "period", subscription->period_s);
    return REFUSAL_NONE;
}

enum refusal_code health_profile(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(check_guest(registry, vm));
    vm->health.profile = command->health_profiled.profile;
    vm_note_aside(registry, vm);
    audit_digest(registry, "profile", &vm->health.profile.digest);
    return REFUSAL_NONE;
}

/* --- HEALTH_JUDGED --- */

/* The response that this verdict newly calls for. An unknown one ends no row of bad ones. */
static enum health_response count(const struct health_policy *policy, struct health_watch *watch)
{
    const enum health_response before =
        health_policy_response(policy, watch->property, watch->in_a_row);
    enum health_response now;

    if (watch->last.verdict == VERDICT_HEALTHY) {
        watch->in_a_row = 0;
    } else if ((watch->last.verdict == VERDICT_UNHEALTHY || policy->counts_unknown) &&
               watch->in_a_row < UINT32_MAX) {
        watch->in_a_row++;
    }
    now = health_policy_response(policy, watch->property, watch->in_a_row);
    return now > before ? now : HEALTH_IGNORE;
}

static void take(struct registry *registry, struct vm *vm, const struct health_judgement *judgement,
                 const struct health_item *item)
{
    const uint64_t floor = era_floor(registry->perimeter.era);
    struct health_watch *watch = watch_make(vm, item->property);
    const bool has_changed =
        watch->last.verdict != item->result.verdict || watch->generation < vm->start_generation;
    enum health_response response;

    vm->health.sequence = (vm->health.sequence > floor ? vm->health.sequence : floor) + 1;
    watch->last = item->result;
    bytes_free(&watch->details);
    if (item->details.size > 0) {
        watch->details = state_copy(item->details);
    }
    watch->sequence = vm->health.sequence;
    watch->generation = vm->generation;
    watch->time_s = registry_now(registry).date_s;
    watch->measurement = judgement->measurement;
    memcpy(watch->pseudonym, vm->pseudonym, PSEUDONYM_SIZE);
    response = health_has_grace(vm, registry_now(registry).steady_s)
                   ? HEALTH_IGNORE
                   : count(&vm->policy.health, watch);
    if (response > HEALTH_NOTIFY && response > vm->health.response) {
        vm->health.response = response;
        vm->health.cause = item->property;
    }
    if (has_changed || response != HEALTH_IGNORE) {
        event_add(registry, vm, watch, response);
        audit_begin(registry);
        vm_audit(registry, vm);
        audit_text(registry, "property", health_property_name(item->property));
        audit_text(registry, "verdict", health_verdict_name(item->result.verdict));
        audit_number(registry, "sequence", watch->sequence);
        audit_text(registry, "response", health_response_name(response));
    }
}

/* What one VM has met there, others that require isolation are spared. */
static void blame_node(struct registry *registry, const struct vm *vm,
                       const struct health_item *item)
{
    struct node *node = node_find(registry, vm->owner.node);

    if (item->property == PROPERTY_MEMORY && item->result.verdict == VERDICT_UNHEALTHY &&
        !node->registration.failed_isolation) {
        node->registration.failed_isolation = true;
        digest_touch_node(registry, node);
    }
}

/* A node speaks of its own VMs only, and only while it is believed. */
static enum refusal_code check_witness(struct registry *registry, const struct vm *vm,
                                       const struct health_judgement *judgement)
{
    const struct node *node = node_find(registry, vm->owner.node);

    if (digest_is_zero(&judgement->measurement)) {
        return REFUSAL_NONE;
    }
    if (judgement->registration != vm->owner.registration ||
        judgement->registration != node->registration.id) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (!node->registration.live || node->standing != NODE_GOOD) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    return REFUSAL_NONE;
}

enum refusal_code health_judge(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct health_judgement *judgement = &command->health_judged;

    TRY_VERDICT(check_guest(registry, vm));
    TRY_VERDICT(check_witness(registry, vm, judgement));
    /* The verdict that it is held for stays the last one. */
    if (health_holds(vm)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it is held for its health");
    }
    for (unsigned i = 0; i < judgement->count; i++) {
        take(registry, vm, judgement, &judgement->items[i]);
        blame_node(registry, vm, &judgement->items[i]);
    }
    if (judgement->baseline.start_generation != 0) {
        vm->health.baseline = judgement->baseline;
    }
    registry->made_generation = vm->generation;
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

/* --- HEALTH_RESUMED --- */

enum refusal_code health_resume(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find(registry, vm->owner.node);
    const bool is_suspended = vm->health.response == HEALTH_SUSPEND;
    const uint64_t grace_s = command->vm.grace_ms / 1000;

    if (!vm_is_owned_by(vm, &command->actor)) {
        return state_refuse(
            registry, REFUSAL_NOT_AUTHORIZED, "only %s lets it go on",
            registry_wording(registry, LEVEL_OWNER_LISTS, "an owner", "its administrator"));
    }
    /* During a grace period, this command gives it another end. */
    if (!is_suspended && !health_has_grace(vm, registry_now(registry).steady_s)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            health_holds(vm) ? "it is being terminated"
                                             : "it is not suspended for its health");
    }
    health_begin_anew(vm);
    /* On a bad node, or under a registration that has ended, it waits as any paused VM does. */
    if (is_suspended && vm->state == VM_PAUSED && node->standing == NODE_GOOD &&
        node->registration.id == vm->owner.registration) {
        vm_explain(vm, "");
        vm_decide(registry, vm, VM_RESUMING);
    } else {
        vm_note(registry, vm, vm->state);
    }
    if (grace_s > 0) {
        vm->health.grace_until_s = registry_now(registry).steady_s + grace_s;
        audit_number(registry, "grace", grace_s);
    }
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}
