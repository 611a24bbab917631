/* Nodes show the leader runs of a VM that a rollback has undone. Proposals are committed at once.
 */
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/vm/run_grant.h"
#include "tcd/core/vm/forgotten_runs.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

enum { HOME = 0, OTHER = 1, VM = 1, LOST_GENERATION = 7 };
enum proof { NO_GRANT, GENUINE, FORGED, OF_ANOTHER_VM };

static struct world {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    uint64_t stopped; /* the registration that was last told to shut the VM down */
    bool may_destroy;
} world;

static enum status on_send(uint64_t registration, Tccp__NodeMessageKind kind, struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        Tccp__VmCommand *command = tccp__vm_command__unpack(NULL, payload.size, payload.data);

        if (command->action == TCCP__VM_ACTION__VM_ACTION_DESTROY) {
            assert_true(world.may_destroy);
            world.stopped = registration;
        }
        if (command->action == TCCP__VM_ACTION__VM_ACTION_STOP && command->grace_ms > 0) {
            world.stopped = registration;
        }
        tccp__vm_command__free_unpacked(command, NULL);
    }
    return STATUS_OK;
}

static const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

static uint64_t registration_of(unsigned node)
{
    return fixture_node(&world.core, node)->registration.id;
}

static int set_up(UNUSED void **state)
{
    struct command launch;

    world = (struct world){.now_ms = time_boot_ms()};
    fixture_start(&world.core, 2);
    fixture_raise_level(world.core.registry);
    register_with_real_key(&world.core, HOME);
    register_with_real_key(&world.core, OTHER);
    leader_start(&world.leader, &world.core, (struct leader_hooks){.send = on_send});
    launch = fixture_launch(&world.core, VM, HOME);
    launch.launch_authorized.policy.may_restart = true;
    launch_with_real_ticket(&world.leader, launch);
    fixture_bring_up(&world.core, VM);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static void pass(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        world.now_ms += 1000;
        reconciler_tick(world.leader.reconciler, world.now_ms);
        fixture_restore(&world.core);
    }
}

static void node_sends(unsigned node, Tccp__NodeMessageKind kind, const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(message, 4096, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node), kind,
                           bytes_view(&bytes));
    pass(3);
}

static void lists_instance(unsigned node, enum proof proof)
{
    const struct signer signer = keyring_signer(&world.leader.keyring);
    const struct run_grant grant = {
        .vm = proof == OF_ANOTHER_VM ? fixture_digest("vm", VM + 1) : vm()->id,
        .generation = LOST_GENERATION,
        .registration = registration_of(node),
        .deadline_ms = 1000,
    };
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies = &copy;
    Tccp__VmHistory history = TCCP__VM_HISTORY__INIT;
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(
        run_grant_make(&grant, authority_scope(world.leader.keyring.authority), &signer, &bytes));
    bytes.data[bytes.size - 1] ^= proof == FORGED;
    if (proof != NO_GRANT) {
        history.grant = protobuf_data(bytes_view(&bytes));
    }
    copy.generation = history.grant_generation = history.start_generation = LOST_GENERATION;
    copy.vm = protobuf_data(digest_view(&vm()->id));
    copy.history = &history;
    inventory.n_copies = 1;
    inventory.copies = &copies;
    node_sends(node, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, &inventory.base);
}

static void reports_end(unsigned node, uint64_t generation)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.vm = protobuf_data(digest_view(&vm()->id));
    report.generation = generation;
    report.event = TCCP__VM_EVENT__VM_EVENT_ENDED;
    node_sends(node, TCCP__NODE_MESSAGE_KIND__VM_REPORT, &report.base);
}

static bool is_suspected(void)
{
    return rollback_suspected_s(world.core.registry, &vm()->disk) != 0;
}

static void assert_adopted_on(unsigned node)
{
    assert_int_equal(vm()->state, VM_RESUMING);
    assert_int_equal(vm()->owner.registration, registration_of(node));
    assert_int_equal(vm()->start_generation, LOST_GENERATION);
    assert_true(vm()->generation > LOST_GENERATION);
    assert_int_equal(world.stopped, 0);
}

TEST(without_a_genuine_grant_no_node_gets_a_stopped_vm_or_causes_a_suspicion)
{
    static const enum proof proofs[] = {NO_GRANT, FORGED, OF_ANOTHER_VM};
    uint64_t generation;

    reports_end(HOME, vm()->generation);
    generation = vm()->generation;
    for (size_t i = 0; i < 2 * ARRAY_SIZE(proofs); i++) {
        const unsigned node = i % 2;

        world.stopped = 0;
        lists_instance(node, proofs[i / 2]);
        assert_int_equal(world.stopped, registration_of(node));
        reports_end(node, LOST_GENERATION);
        assert_int_equal(vm()->state, VM_STOPPED);
        assert_int_equal(vm()->generation, generation);
        assert_false(is_suspected());
    }
}

TEST(only_the_node_of_a_vm_can_end_it_and_only_by_a_bounded_step)
{
    const uint64_t generation = vm()->generation;

    reports_end(OTHER, LOST_GENERATION);
    reports_end(HOME, generation + FORGOTTEN_STEP_MAX + 1);
    assert_int_equal(vm()->state, VM_RUNNING);
    assert_int_equal(vm()->generation, generation);
}

TEST(a_vm_is_not_taken_from_a_node_that_runs_it)
{
    lists_instance(OTHER, GENUINE);
    assert_int_equal(world.stopped, 0);
    pass(10);
    assert_int_equal(world.stopped, registration_of(OTHER));
    assert_int_equal(vm()->state, VM_RUNNING);
    assert_int_equal(vm()->owner.registration, registration_of(HOME));
}

TEST(a_forgotten_start_on_any_node_is_adopted_and_shows_as_a_rollback)
{
    reports_end(HOME, vm()->generation);
    lists_instance(OTHER, GENUINE);
    assert_adopted_on(OTHER);
    assert_true(is_suspected());
}

TEST(a_forgotten_readoption_needs_no_grant)
{
    lists_instance(HOME, NO_GRANT);
    assert_adopted_on(HOME);
}

TEST(a_vm_whose_end_was_forgotten_is_lost_and_is_not_restarted)
{
    reports_end(HOME, LOST_GENERATION);
    pass(20);
    assert_int_equal(vm()->state, VM_LOST);
    assert_true(vm()->generation > LOST_GENERATION);
}

TEST(a_forgotten_migration_is_followed_if_its_source_reports_first)
{
    reports_end(HOME, LOST_GENERATION);
    lists_instance(OTHER, GENUINE);
    assert_adopted_on(OTHER);
}

TEST(a_forgotten_migration_is_followed_if_its_destination_reports_first)
{
    lists_instance(OTHER, GENUINE);
    assert_int_equal(vm()->owner.registration, registration_of(HOME));
    reports_end(HOME, LOST_GENERATION);
    assert_adopted_on(OTHER);
}

static void assert_applied(UNUSED void *argument, UNUSED enum status status,
                           const struct outcome *outcome)
{
    assert_int_equal(outcome->verdict, REFUSAL_NONE);
}

static void stop_is_requested(void)
{
    struct command stop = fixture_vm_command(&world.core, COMMAND_VM_STOP_REQUESTED, VM);

    stop.actor = fixture_key_id(FIXTURE_OPERATOR);
    leader_commit(&world.leader, &stop, assert_applied, NULL);
}

static void assert_shut_down_on(unsigned node)
{
    assert_int_equal(world.stopped, registration_of(node));
    assert_int_equal(vm()->state, VM_STOPPED);
}

TEST(a_stop_after_the_rollback_is_not_undone_by_another_node)
{
    stop_is_requested();
    reports_end(HOME, vm()->generation);
    lists_instance(OTHER, GENUINE);
    assert_shut_down_on(OTHER);
    assert_true(is_suspected());
}

TEST(a_stop_after_the_rollback_is_not_undone_by_the_node_of_the_vm)
{
    stop_is_requested();
    reports_end(HOME, vm()->generation);
    lists_instance(HOME, GENUINE);
    assert_shut_down_on(HOME);
}

TEST(a_stop_under_way_also_ends_a_vm_whose_migration_was_forgotten)
{
    stop_is_requested();
    reports_end(HOME, LOST_GENERATION);
    world.may_destroy = true; /* The stop has passed its generation, as for any stale copy. */
    lists_instance(OTHER, GENUINE);
    assert_shut_down_on(OTHER);
}

TEST(a_second_rollback_is_recorded_too)
{
    struct command suspicion = {.kind = COMMAND_ROLLBACK_SUSPECTED};
    uint64_t first_s;

    leader_commit(&world.leader, &suspicion, assert_applied, NULL);
    first_s = rollback_suspected_s(world.core.registry, &vm()->disk);
    reports_end(HOME, vm()->generation);
    reconciler_reset(world.leader.reconciler, world.now_ms);
    lists_instance(OTHER, GENUINE);
    assert_adopted_on(OTHER);
    assert_true(rollback_suspected_s(world.core.registry, &vm()->disk) > first_s);
}

/* The VM is stopped, and another node has seen it end so many generations later. */
static void assert_start_skips(uint64_t lead)
{
    struct command start;
    uint64_t seen;

    reports_end(HOME, vm()->generation);
    seen = vm()->generation + lead;
    reports_end(OTHER, seen);
    start = fixture_vm_command_at(&world.core, COMMAND_RESTART_AUTHORIZED, VM, OTHER);
    start.actor = fixture_key_id(FIXTURE_OPERATOR);
    fixture_must(&world.core, start);
    pass(3);
    assert_int_equal(vm()->state, VM_LAUNCHING);
    assert_int_equal(vm()->start_generation, seen + 1);
}

TEST(a_start_skips_the_generations_that_its_node_has_seen)
{
    assert_start_skips(5);
}

TEST(a_start_does_not_reuse_the_generation_of_a_forgotten_one)
{
    assert_start_skips(1);
}
