/*
 * The health of VMs: the leader's looks, the hosts' answers, and the owner who lets a held VM go
 * on. Beside them a second, simpler account of subscriptions, bad verdicts and holds, which the
 * state has to agree with.
 */
#include "tests/simulation/world.h"

#include "tcd/core/health/health.h"
#include "tests/support/vm/guest_fixture.h"

enum { SEALED_PERIOD_S = 1, BAD_ONCE_IN = 8 };

bool health_is_watched(unsigned vm)
{
    return vm % 3 != 0;
}

/* Nothing but a subscription has memory-isolation looked at. */
struct health_policy health_policy_of(unsigned vm)
{
    return health_is_watched(vm)
               ? (struct health_policy){.rule_count = 2,
                                        .rules = {{PROPERTY_RUNTIME,
                                                   vm % 5 < 3 ? HEALTH_SUSPEND : HEALTH_TERMINATE,
                                                   1 + vm / 6},
                                                  {PROPERTY_CPU, HEALTH_MIGRATE, 1 + vm % 2}},
                                        .period_s = SEALED_PERIOD_S}
               : (struct health_policy){0};
}

/* --- the leader, a host, the owner --- */

/* A look whose order or answer is lost is not repeated: the next period has another. */
void health_look(struct world *world, struct replica *replica, const struct vm *vm)
{
    const unsigned number = world_vm_number(&vm->id);
    struct message order = {.kind = MESSAGE_LOOK,
                            .to = world_host_number(replica->registry, vm->owner.node),
                            .vm = number,
                            .generation = vm->generation,
                            .registration = vm->owner.registration};

    for (order.property = 0; order.property < PROPERTY_COUNT; order.property++) {
        const struct health_watch *watch = health_watch_of(vm, order.property);
        const uint64_t period_ms = health_period_s(vm, order.property) * UINT64_C(1000);
        uint64_t *looked_ms = &replica->looked_at_ms[number][order.property];

        if (period_ms > 0 && health_is_measurable(vm) && order.to < HOST_COUNT &&
            (*looked_ms == 0 ? !world->broken.no_first_look || !watch || watch->sequence == 0
                             : world_now(world) >= *looked_ms + period_ms)) {
            *looked_ms = world_now(world);
            order.nonce = watch ? watch->nonce : (struct digest){{0}};
            network_send(world, &order);
        }
    }
}

enum health_verdict health_measure(struct world *world, const struct copy *copy)
{
    return copy->state != COPY_RUNNING        ? VERDICT_UNKNOWN
           : world_chance(world, BAD_ONCE_IN) ? VERDICT_UNHEALTHY
                                              : VERDICT_HEALTHY;
}

/* Also one that comes late or twice: whether it counts is for the state to say. */
void health_propose(struct world *world, struct replica *replica, const struct message *measurement)
{
    struct command command = {.kind = COMMAND_HEALTH_JUDGED, .time_s = world_now(world) / 1000};

    command.rests.generation = measurement->generation;
    command.health_judged = (struct health_judgement){
        .vm = world_vm_id(measurement->vm),
        .count = 1,
        .items = {{.property = measurement->property,
                   .result = {.verdict = measurement->health, .nonce = measurement->nonce}}},
        .measurement = fixture_digest("measurement", measurement->order),
        .registration = measurement->registration,
    };
    replica_propose(replica, &command, NULL);
}

bool health_is_obeyed(const struct world *world, const struct vm *vm)
{
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        if (world->hosts[host].copies[world_vm_number(&vm->id)].state == COPY_RUNNING) {
            return false;
        }
    }
    return vm_has_ended(vm) || (vm->state == VM_PAUSED && vm->health.response == HEALTH_SUSPEND);
}

/* --- the other account --- */

static void follow_verdict(struct world *world, const struct vm *vm,
                           const struct health_judgement *judgement)
{
    const unsigned number = world_vm_number(&vm->id);
    const struct health_rule rule = health_policy_of(number).rules[0];
    const struct health_item *item = &judgement->items[0];
    const uint64_t sequence = health_watch_of(vm, item->property)->sequence;
    struct health_account *account = &world->oracle.health[number];

    if (sequence <= account->sequence) {
        world_fail(world, "VM %u has the sequence number %llu twice", number,
                   (unsigned long long)sequence);
    }
    if (judgement->registration != vm->owner.registration ||
        !world->oracle.lease_live[oracle_slot(judgement->registration)]) {
        world_fail(world, "a verdict on VM %u rests on a node that does not own it", number);
    }
    account->sequence = sequence;
    world->oracle.verdicts++;
    if (item->property == rule.property && item->result.verdict != VERDICT_UNKNOWN) {
        account->in_a_row = item->result.verdict == VERDICT_HEALTHY ? 0 : account->in_a_row + 1;
    }
    if (rule.in_a_row > 0 && account->in_a_row >= rule.in_a_row) {
        account->due = rule.response;
    }
}

static void follow_command(struct world *world, const struct vm *vm, const struct command *command)
{
    const unsigned number = world_vm_number(&vm->id);
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    struct health_account *account = &world->oracle.health[number];
    const bool frees =
        command->kind == COMMAND_HEALTH_RESUMED || command->kind == COMMAND_RESTART_AUTHORIZED;

    if (account->is_held &&
        (command->kind == COMMAND_GRANT_ISSUED || command->kind == COMMAND_MIGRATION_AUTHORIZED ||
         command->kind == COMMAND_HEALTH_JUDGED ||
         (frees && !digest_equal(&command->actor, &alice)))) {
        world_fail(world, "%s of VM %u, which is held", command_kind_name(command->kind), number);
    }
    if (frees || command->kind == COMMAND_VM_DELETED) {
        world->oracle.releases_of_held += account->is_held && frees;
        account->is_held = false;
        account->in_a_row = 0;
        account->due = HEALTH_IGNORE;
    }
    if (command->kind == COMMAND_HEALTH_JUDGED) {
        follow_verdict(world, vm, &command->health_judged);
    } else if (command->kind == COMMAND_HEALTH_WATCHED) {
        account->subscription = command->health_watched;
        world->oracle.subscriptions++;
    }
}

static bool keeps_subscription(const struct health_account *account, const struct vm *vm)
{
    const struct health_watch *watch = health_watch_of(vm, PROPERTY_MEMORY);

    return vm->state == VM_DELETED ||
           (health_period_s(vm, PROPERTY_MEMORY) == account->subscription.period_s &&
            (!watch || digest_equal(&watch->nonce, &account->subscription.nonce)));
}

/* A VM is held by the test's own count, or where it could not be moved. */
void health_follow(struct world *world, const struct registry *registry,
                   const struct command *command, unsigned about)
{
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        const unsigned number = world_vm_number(&vm->id);
        struct health_account *account = &world->oracle.health[number];

        if (number == about) {
            follow_command(world, vm, command);
        }
        if (!keeps_subscription(account, vm)) {
            world_fail(world, "%s loses the subscription of VM %u",
                       command_kind_name(command->kind), number);
        }
        if (vm->health.response < account->due || (account->is_held && !health_holds(vm))) {
            world_fail(world, "%s loses the response to VM %u", command_kind_name(command->kind),
                       number);
        }
        if (health_holds(vm) && !account->is_held) {
            account->is_held = true;
            account->held_generation = vm->generation;
            world->oracle.holds++;
        }
    }
}

/* A grant from before the verdict holds until the host hears of its withdrawal. */
void health_copy_runs(struct world *world, unsigned host, unsigned vm)
{
    const struct health_account *account = &world->oracle.health[vm];

    if (account->is_held &&
        world->hosts[host].copies[vm].grant_generation > account->held_generation) {
        world_fail(world, "VM %u runs on host %u by a grant from when it was held", vm, host);
    }
}

/* It has had a verdict for each subscription since the faults ended. */
bool health_is_settled(const struct world *world, const struct vm *vm)
{
    const struct health_account *account = &world->oracle.health[world_vm_number(&vm->id)];

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const struct health_watch *watch = health_watch_of(vm, property);

        if (health_period_s(vm, property) > 0 &&
            (!watch || watch->time_s * 1000 < STORM_MS ||
             !digest_equal(&watch->last.nonce, &watch->nonce))) {
            return false;
        }
    }
    return vm->health.response == HEALTH_IGNORE && keeps_subscription(account, vm);
}
