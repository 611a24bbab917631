/*
 * One VM under a random policy, and everything that can befall it in any order: verdicts, new
 * agents, lost leases, quarantines, migrations, stops, and what anybody asks for. Once the test's
 * own count of bad verdicts holds it, no grant is issued before an owner's word; and when the
 * troubles end, it runs again. A twin that is now and then replaced by its snapshot has the same
 * digest. Run one seed alone with `test_health_property SEED`.
 */
#include "tcd/core/health/health.h"
#include "tcd/core/vm/pending.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/health/health_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { VM = 1, NODES = 3, STEP_COUNT = 300 };

struct run {
    struct fixture core, twin;
    uint64_t random;
    uint32_t limit, in_a_row; /* of bad verdicts on its kernel */
    bool is_held;
    uint64_t sequence;
};

static unsigned accepted[COMMAND_KIND_COUNT];

static uint32_t draw(struct run *run, uint32_t bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return (uint32_t)((run->random >> 16) % bound);
}

static const struct vm *vm_of(const struct run *run)
{
    return fixture_vm(&run->core, VM);
}

static unsigned number_of(const struct node *node)
{
    return (unsigned)strtoul(node->name.text + sizeof "node", NULL, 10);
}

static bool apply(struct run *run, struct command command)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    const enum refusal_code verdict = fixture_do(&run->core, &command);
    struct digest one = registry_digest(run->core.registry), other;

    assert_int_equal(fixture_do(&run->twin, &command), verdict);
    other = registry_digest(run->twin.registry);
    assert_true(digest_equal(&one, &other));
    if (verdict != REFUSAL_NONE) {
        return false;
    }
    accepted[command.kind]++;
    if (command.kind == COMMAND_HEALTH_RESUMED || command.kind == COMMAND_RESTART_AUTHORIZED) {
        assert_true(!run->is_held || digest_equal(&command.actor, &alice));
        run->is_held = false;
        run->in_a_row = 0;
    }
    assert_false(run->is_held && (command.kind == COMMAND_GRANT_ISSUED ||
                                  command.kind == COMMAND_MIGRATION_AUTHORIZED));
    return true;
}

static void judge(struct run *run)
{
    const enum health_property property = draw(run, 2) ? PROPERTY_RUNTIME : PROPERTY_CPU;
    const enum health_verdict verdict = VERDICT_HEALTHY + draw(run, 3);

    if (!apply(run, fixture_verdict(&run->core, VM, property, verdict))) {
        return;
    }
    assert_int_equal(health_watch_of(vm_of(run), property)->sequence, ++run->sequence);
    if (property == PROPERTY_RUNTIME && verdict != VERDICT_UNKNOWN) {
        run->in_a_row = verdict == VERDICT_HEALTHY ? 0 : run->in_a_row + 1;
        run->is_held = run->in_a_row >= run->limit;
    }
}

/* What a leader and its nodes make of it. */
static void carry_out(struct run *run, const struct pending *pending)
{
    static const enum command_kind follows[PENDING_KIND_COUNT] = {
        [PENDING_LAUNCH] = COMMAND_LAUNCHED,
        [PENDING_GRANT] = COMMAND_GRANT_ISSUED,
        [PENDING_RESUME] = COMMAND_RESUMED,
        [PENDING_READOPT] = COMMAND_VM_READOPTED,
        [PENDING_FENCE] = COMMAND_VM_FENCED,
        [PENDING_STOP] = COMMAND_VM_STOPPED,
        [PENDING_DESTROY] = COMMAND_COPY_DESTROYED,
        [PENDING_WITHDRAW] = COMMAND_GRANT_WITHDRAWN,
        [PENDING_RESTART] = COMMAND_RESTART_AUTHORIZED,
    };
    const struct fixture *core = &run->core;
    const enum pending_kind kind = pending->kind;
    const unsigned node = number_of(pending->node);

    if (kind == PENDING_EVACUATE) {
        (void)apply(run, fixture_migration(core, VM, node));
    } else if (kind == PENDING_TICKET_SOURCE || kind == PENDING_TICKET_DESTINATION) {
        (void)apply(run, fixture_migration_command(
                             core, COMMAND_MIGRATION_REPORTED, VM,
                             kind == PENDING_TICKET_SOURCE ? SIDE_SOURCE : SIDE_DESTINATION));
    } else if (kind == PENDING_DONE || kind == PENDING_ABORT) {
        (void)apply(run, fixture_migration_command(core,
                                                   kind == PENDING_DONE ? COMMAND_MIGRATION_DONE
                                                                        : COMMAND_MIGRATION_ABORTED,
                                                   VM, SIDE_SOURCE));
    } else if (kind == PENDING_REVERT) {
        (void)apply(run, fixture_vm_command(core, COMMAND_OWNERSHIP_REVERTED, VM));
    } else if (follows[kind]) {
        (void)apply(run, fixture_vm_command_at(core, follows[kind], VM, node));
    }
}

static void lead(struct run *run)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_vm(run->core.registry, vm_of(run), pending);

    if (count > 0) {
        carry_out(run, &pending[draw(run, (uint32_t)count)]);
    }
}

static void ask(struct run *run, enum command_kind kind, uint64_t actor)
{
    struct command command = kind == COMMAND_MIGRATION_AUTHORIZED
                                 ? fixture_migration(&run->core, VM, draw(run, NODES))
                             : kind == COMMAND_RESTART_AUTHORIZED
                                 ? fixture_vm_command_at(&run->core, kind, VM, draw(run, NODES))
                                 : fixture_vm_command(&run->core, kind, VM);

    if (actor) {
        command.actor = fixture_key_id(actor);
    }
    (void)apply(run, command);
}

static void step(struct run *run)
{
    static const enum command_kind wishes[] = {
        COMMAND_HEALTH_RESUMED, COMMAND_RESTART_AUTHORIZED,   COMMAND_GRANT_ISSUED,
        COMMAND_HEALTH_RESUMED, COMMAND_MIGRATION_AUTHORIZED, COMMAND_VM_STOP_REQUESTED,
    };
    static const uint64_t actors[] = {0, FIXTURE_OPERATOR, FIXTURE_ALICE};
    const unsigned choice = draw(run, 40), node = draw(run, NODES);

    if (choice < 14) {
        lead(run);
    } else if (choice < 25) {
        judge(run);
    } else if (choice < 34) {
        const enum command_kind wish = wishes[draw(run, ARRAY_SIZE(wishes))];

        ask(run, wish, actors[draw(run, ARRAY_SIZE(actors))]);
    } else if (choice < 37) {
        (void)apply(run, fixture_registration(&run->core, node));
    } else if (choice < 39) {
        (void)apply(run, fixture_node_command(&run->core,
                                              choice == 37 ? COMMAND_LEASE_EXPIRED
                                                           : COMMAND_NODE_QUARANTINED,
                                              node));
    } else {
        fixture_restore(&run->twin);
    }
    assert_true(!run->is_held || health_holds(vm_of(run)));
}

static void settle(struct run *run)
{
    for (unsigned i = 0; i < 40; i++) {
        lead(run);
    }
}

static void recover(struct run *run)
{
    for (unsigned node = 0; node < NODES; node++) {
        assert_true(apply(run, fixture_registration(&run->core, node)));
    }
    settle(run);
    assert_true(!health_holds(vm_of(run)) || vm_of(run)->state == VM_PAUSED ||
                vm_has_ended(vm_of(run)));
    ask(run, vm_has_ended(vm_of(run)) ? COMMAND_RESTART_AUTHORIZED : COMMAND_HEALTH_RESUMED,
        FIXTURE_ALICE);
    settle(run);
    assert_string_equal(vm_state_name(vm_of(run)->state), "running");
    assert_int_equal(vm_of(run)->granted_generation, vm_of(run)->generation);
}

static uint64_t failing_seed;

static int say_seed(void **state)
{
    (void)state;
    if (failing_seed != 0) {
        printf("# the last seed was %llu\n", (unsigned long long)failing_seed);
    }
    return 0;
}

TEST_WITH(a_held_vm_never_runs_and_no_vm_is_stuck, NULL, say_seed)
{
    const uint64_t only = test_program.only_seed, count = repetitions(60, 4000);

    for (uint64_t seed = only ? only : 1; seed <= (only ? only : count); seed++) {
        struct run run = {.random = seed * 0x9e3779b97f4a7c15U + 1, .limit = 1 + seed % 3};
        const struct health_policy policy = {
            .rule_count = 2,
            .rules = {{PROPERTY_RUNTIME, seed % 2 ? HEALTH_SUSPEND : HEALTH_TERMINATE, run.limit},
                      {PROPERTY_CPU, HEALTH_MIGRATE, 1 + draw(&run, 2)}}};

        failing_seed = seed;
        fixture_start_health(&run.core, NODES, VM, policy);
        fixture_start_health(&run.twin, NODES, VM, policy);
        for (unsigned i = 0; i < STEP_COUNT; i++) {
            step(&run);
        }
        recover(&run);
        fixture_stop(&run.core);
        fixture_stop(&run.twin);
    }
    failing_seed = 0;
    /* What never came was never compared. */
    assert_true(only || (accepted[COMMAND_HEALTH_RESUMED] && accepted[COMMAND_MIGRATION_DONE] &&
                         accepted[COMMAND_MIGRATION_ABORTED] && accepted[COMMAND_VM_FENCED] &&
                         accepted[COMMAND_GRANT_WITHDRAWN]));
}
