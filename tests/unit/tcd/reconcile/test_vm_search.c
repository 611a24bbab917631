/* The state after a recovery, and the leader's search for VMs. What it proposes is committed at
 * once here; nothing reaches a node but commands and keys. */
#include "tests/support/base/test.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/base/protobuf.h"
#include "lib/perimeter/era.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

enum { NODES = 3, DAY_MS = 24 * 3600 * 1000 };

static struct world {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    uint64_t commanded;  /* the registration that was told last to end a copy */
    bool lacks_launcher; /* the next node that comes back */
} world;

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER) {
        assert_int_equal(purpose_of_order(&world.leader, registration_id, payload), ORDER_READOPT);
        return STATUS_OK;
    }
    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__VM_COMMAND);
    world.commanded = registration_id;
    return STATUS_OK;
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (command->kind == COMMAND_RESTART_AUTHORIZED) {
        fail_msg("started anew, though its customer may have stopped it");
    }
    if (command->kind == COMMAND_GRANT_ISSUED) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    leader_commit(&world.leader, command, done, argument);
}

static enum refusal_code apply(struct command command)
{
    return fixture_do(&world.core, &command);
}

static enum refusal_code apply_to_vm(enum command_kind kind)
{
    return apply(fixture_vm_command(&world.core, kind, 1));
}

static const struct vm *the_vm(void)
{
    return fixture_vm(&world.core, 1);
}

/* VM 1 runs on node 0, at generation 1. */
static int set_up(void **state)
{
    struct command launch;

    (void)state;
    world = (struct world){.now_ms = time_boot_ms()};
    fixture_start(&world.core, NODES);
    for (unsigned node = 0; node < NODES; node++) {
        register_with_real_key(&world.core, node);
    }
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.propose = on_propose, .send = on_send});
    launch = fixture_launch(&world.core, 1, 0);
    launch.launch_authorized.policy.may_revert = false;
    launch_with_real_ticket(&world.leader, launch);
    fixture_grant(&world.core, 1);
    assert_int_equal(apply_to_vm(COMMAND_LAUNCHED), REFUSAL_NONE);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

/* Each state on the way goes through a snapshot. */
static void pass(uint64_t duration_ms)
{
    for (unsigned i = 0; i < 2; i++) {
        OWN(bytes) struct bytes snapshot = {0};

        assert_ok(registry_snapshot(world.core.registry, &snapshot));
        registry_free(world.core.registry);
        assert_ok(registry_restore(bytes_view(&snapshot), &world.core.registry));
        world.now_ms += i == 0 ? duration_ms : 0;
        reconciler_tick(world.leader.reconciler, world.now_ms);
    }
}

static void recover(void)
{
    assert_int_equal(apply(fixture_recovery(&world.core)), REFUSAL_NONE);
    reconciler_reset(world.leader.reconciler, world.now_ms);
    pass(0);
}

/* The node registers, and shows this copy of VM 1, or none. */
static void comes_back(unsigned node, const struct sighting *has)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies = &copy;
    Tccp__VmHistory history = TCCP__VM_HISTORY__INIT;
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};

    host.accelerator = protobuf_string("none");
    inventory.host = world.lacks_launcher ? &host : NULL;
    if (has) {
        history.grant_generation = has->grant_generation;
        history.start_generation = has->start_generation;
        history.handed_on = has->was_handed_on;
        copy.vm = protobuf_data(digest_view(&the_vm()->id));
        copy.generation = has->generation;
        copy.history = has->is_exact ? &history : NULL;
        inventory.n_copies = 1;
        inventory.copies = &copies;
    }
    register_with_real_key(&world.core, node);
    assert_ok(protobuf_pack(&inventory.base, 4096, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                           TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
    pass(0);
}

#define COPY(heard, granted, ...)                                                                  \
    (&(struct sighting){                                                                           \
        .is_exact = true, .generation = (heard), .grant_generation = (granted), __VA_ARGS__})

static void assert_goes_on_at(unsigned node)
{
    assert_int_equal(the_vm()->state, VM_RESUMING);
    assert_int_equal(the_vm()->owner.registration,
                     fixture_node(&world.core, node)->registration.id);
    assert_int_equal(era_of(the_vm()->generation), registry_perimeter(world.core.registry)->era);
}

TEST(nothing_of_the_era_before_is_prolonged_or_given_out_again)
{
    struct command open = {.kind = COMMAND_SESSION_OPENED,
                           .actor = fixture_key_id(FIXTURE_OPERATOR)};
    struct command note = {.kind = COMMAND_AUDIT_NOTE, .actor = open.actor, .number = 1};
    struct command again = fixture_recovery(&world.core);
    size_t cursor = 0;

    assert_int_equal(apply(open), REFUSAL_NONE);
    note.session = world.core.outcome.id;
    recover();
    assert_int_equal(apply(again), REFUSAL_STALE_VERSION);
    assert_int_equal(apply(note), REFUSAL_UNKNOWN_REQUEST);
    assert_int_equal(fixture_renew(&world.core, 0), REFUSAL_NO_LEASE);
    assert_int_equal(registry_member_next(world.core.registry, &cursor)->raft_id, ERA_SPAN);
    assert_null(registry_member_next(world.core.registry, &cursor));
    assert_int_equal(apply(open), REFUSAL_NONE);
    assert_int_equal(era_of(world.core.outcome.id), 1);
    fixture_register(&world.core, 0);
    fixture_register(&world.core, 1);
    fixture_run(&world.core, 2, 0);
    fixture_migrate(&world.core, 2, 1);
    assert_int_equal(era_of(fixture_vm(&world.core, 2)->owner.registration), 1);
    assert_int_equal(era_of(fixture_vm(&world.core, 2)->start_generation), 1);
    assert_int_equal(era_of(fixture_vm(&world.core, 2)->migration), 1);
}

TEST(nobody_registers_under_an_older_manifest_than_the_order_names)
{
    struct command command = fixture_recovery(&world.core);

    command.recovered.manifest_version += 2;
    assert_int_equal(apply(command), REFUSAL_NONE);
    for (unsigned i = 0; i < 2; i++) {
        pass(DAY_MS);
        assert_int_equal(apply(fixture_registration(&world.core, 0)), REFUSAL_MANIFEST_EXPIRED);
        world.core.manifest.version++;
        fixture_apply_manifest(&world.core);
    }
    comes_back(0, NULL);
    assert_true(recovery_doubts(world.core.registry, the_vm()));
}

TEST(a_vm_waits_for_a_silent_node_until_no_grant_can_be_left)
{
    recover();
    comes_back(0, COPY(1, 1));
    comes_back(1, NULL);
    pass(FIXTURE_LEASE_S * UINT64_C(1000) + the_vm()->policy.after_ms);
    assert_int_equal(apply_to_vm(COMMAND_VM_READOPTED), REFUSAL_WRONG_STATE);
    assert_int_equal(the_vm()->generation, 1);
    pass(DAY_MS);
    assert_goes_on_at(0);
    assert_int_equal(apply_to_vm(COMMAND_VM_LOCATED), REFUSAL_WRONG_STATE);
}

TEST(the_copy_that_was_granted_last_goes_on_and_then_the_other_is_destroyed)
{
    fixture_migrate(&world.core, 1, 1);
    recover();
    comes_back(0, COPY(3, 1, .was_handed_on = true));
    comes_back(1, COPY(3, 3));
    comes_back(2, NULL);
    assert_goes_on_at(1);
    assert_int_equal(world.commanded, 0);
    fixture_grant(&world.core, 1);
    assert_int_equal(apply_to_vm(COMMAND_RESUMED), REFUSAL_NONE);
    pass(0);
    assert_int_equal(world.commanded, fixture_node(&world.core, 0)->registration.id);
}

TEST(a_source_goes_on_only_where_its_destination_never_ran)
{
    recover();
    comes_back(0, COPY(2, 1, .was_handed_on = true));
    pass(DAY_MS);
    assert_int_equal(the_vm()->state, VM_LOST);
    assert_int_equal(world.commanded, 0);
    comes_back(1, COPY(2, 0));
    assert_goes_on_at(0);
}

TEST(a_vm_that_was_started_anew_is_found_late_and_after_another_recovery)
{
    assert_int_equal(apply_to_vm(COMMAND_VM_STOPPED), REFUSAL_NONE);
    recover();
    comes_back(0, COPY(1, 1));
    comes_back(1, COPY(1, 1));
    pass(DAY_MS);
    assert_int_equal(the_vm()->state, VM_STOPPED);
    recover();
    pass(DAY_MS);
    comes_back(2, COPY(3, 3, .start_generation = 3));
    assert_goes_on_at(2);
    assert_int_equal(the_vm()->start_generation, 3);
}

TEST(between_copies_that_older_agents_cannot_tell_apart_nobody_guesses)
{
    recover();
    comes_back(0, &(struct sighting){.generation = 3});
    comes_back(1, &(struct sighting){.generation = 3});
    comes_back(2, NULL);
    assert_int_equal(the_vm()->state, VM_LOST);
    comes_back(0, COPY(3, 1));
    assert_goes_on_at(1);
}

TEST(a_survivor_serves_nobody_before_its_recovery_is_committed)
{
    world.leader.consensus.raft_id = ERA_SPAN;
    assert_false(consensus_leads(&world.leader.consensus));
    recover();
    assert_true(consensus_leads(&world.leader.consensus));
}

TEST(an_agent_without_a_launcher_cannot_say_that_nothing_runs_there)
{
    recover();
    comes_back(0, COPY(1, 1));
    comes_back(1, NULL);
    world.lacks_launcher = true;
    comes_back(2, NULL);
    assert_true(recovery_doubts(world.core.registry, the_vm()));
    assert_int_equal(apply_to_vm(COMMAND_VM_STOP_REQUESTED), REFUSAL_NONE);
}

TEST(a_source_that_may_be_behind_goes_on_where_its_customer_allows_it)
{
    const struct sighting *source = COPY(2, 1, .was_handed_on = true, .node = the_vm()->owner.node);
    struct vm vm = *the_vm();

    assert_null(recovery_choose(&vm, source, 1));
    vm.policy.may_revert = true;
    assert_ptr_equal(recovery_choose(&vm, source, 1), source);
}
