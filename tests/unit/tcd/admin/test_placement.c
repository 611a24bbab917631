/* Which node the leader chooses: by memory, by free space, and with proposals under way. */
#include "tests/unit/tcd/admin/admin_world.h"

#include "tcd/reconcile/host/placer.h"

#define GIB (UINT64_C(1) << 30)

enum { NODE_COUNT = 3 };

static struct directory_space spaces[NODE_COUNT];
static struct {
    proposal_done done;
    void *argument;
} held;

static struct storage_space space_of(uint64_t registration)
{
    struct storage_space space = {0};

    for (unsigned i = 0; i < NODE_COUNT; i++) {
        if (fixture_node(&world.core, i)->registration.id == registration) {
            space.directories[STORAGE_LOCAL] = spaces[i];
        }
    }
    return space;
}

static int start_three(void **state)
{
    (void)start(state);
    fixture_stop(&world.core);
    fixture_start_guests(&world.core, NODE_COUNT);
    memset(spaces, 0, sizeof spaces);
    world.leader.hooks.space = space_of;
    return 0;
}

TESTS_HAVE(.before_each = start_three, .after_each = stop);

static void node_has_memory(unsigned node, uint64_t size)
{
    struct command command = fixture_host(&world.core, node);

    command.host_reported.memory_size = size;
    fixture_must(&world.core, command);
}

/* Its local disk has 1 GiB. */
static const struct vm *run(unsigned vm, unsigned node, uint64_t memory_size)
{
    struct command command = fixture_lasting_launch(&world.core, vm, node);

    command.launch_authorized.guest.network_count = 0;
    command.launch_authorized.memory_size = memory_size;
    fixture_must(&world.core, command);
    fixture_bring_up(&world.core, vm);
    return fixture_vm(&world.core, vm);
}

static const char *pick(uint64_t disk_size)
{
    const struct launch_policy policy = {.rule_count = 0};
    const struct placement_demand demand =
        placer_inform(world.leader.reconciler->placer,
                      (struct placement_demand){
                          .policy = &policy, .memory_size = GIB, .new_disk_size = disk_size});
    const struct node *node = placement_pick(world.core.registry, &demand, 0);

    return node ? node->name.text : "none";
}

static const char *migrate(const struct vm *vm)
{
    Tccp__VmMigrate message = TCCP__VM_MIGRATE__INIT;

    message.vm = protobuf_data(digest_view(&vm->id));
    return ask(fixture_key_id(FIXTURE_OPERATOR), admin_vm_migrate,
               &(Tccp__AdminRequest){.vm_migrate = &message});
}

TEST(a_migration_to_full_file_systems_is_refused_with_the_cause)
{
    const struct vm *vm = run(1, 0, GIB);

    spaces[1] = spaces[2] = (struct directory_space){100 * GIB, GIB - 1};
    assert_string_equal(migrate(vm), "no-placement");
    assert_string_equal(world.refusal.detail, "with a full file system for disks: node-1, node-2");
    spaces[2].free = GIB;
    assert_string_equal(migrate(vm), "none");
    assert_int_equal(vm->peer.node, fixture_node(&world.core, 2)->id);
}

TEST(a_full_node_still_starts_the_vms_whose_disks_it_has)
{
    const struct vm *vm = run(1, 0, GIB);
    const struct placement_demand demand =
        placer_inform(world.leader.reconciler->placer, placement_demand_of(vm, NULL));

    spaces[0] = spaces[1] = spaces[2] = (struct directory_space){100 * GIB, 0};
    assert_ptr_equal(placement_pick(world.core.registry, &demand, 0), fixture_node(&world.core, 0));
    assert_string_equal(pick(GIB), "none");
    assert_string_equal(pick(0), "node-1");
}

TEST(one_large_vm_weighs_more_than_two_small_ones)
{
    (void)run(1, 0, 8 * GIB);
    (void)run(2, 1, GIB);
    (void)run(3, 1, GIB);
    (void)run(4, 2, 3 * GIB);
    /* No node has reported its memory so far. */
    assert_string_equal(pick(0), "node-1");
    node_has_memory(0, 64 * GIB);
    node_has_memory(1, 8 * GIB);
    node_has_memory(2, 16 * GIB);
    assert_string_equal(pick(0), "node-0");
}

TEST(room_for_the_disk_counts_before_memory)
{
    (void)run(1, 1, GIB);
    (void)run(2, 2, 2 * GIB);
    spaces[0] = (struct directory_space){100 * GIB, 5 * GIB};
    spaces[1] = (struct directory_space){10 * GIB, 10 * GIB};
    spaces[2] = (struct directory_space){100 * GIB, 50 * GIB};
    assert_string_equal(pick(5 * GIB), "node-0");
    assert_string_equal(pick(9 * GIB), "node-1");
    /* The sparse disk on node 1 may still grow to 1 GiB. */
    assert_string_equal(pick(10 * GIB), "node-2");
    /* A disk that fits nowhere is still placed, because it is sparse too. */
    assert_string_equal(pick(1000 * GIB), "node-0");
    /* An older node reports nothing, and that is no reason against it. */
    spaces[1] = (struct directory_space){0};
    assert_string_equal(pick(1000 * GIB), "node-1");
}

TEST(an_automatic_move_avoids_a_full_node_but_takes_it_as_the_last_resort)
{
    const struct node *first = fixture_node(&world.core, 1);
    const struct placer *placer = world.leader.reconciler->placer;
    const struct placement_demand demand =
        placement_demand_of(run(1, 0, GIB), fixture_node(&world.core, 0));

    spaces[1] = (struct directory_space){100 * GIB, 0};
    assert_ptr_equal(placer_improve(placer, demand, first), fixture_node(&world.core, 2));
    spaces[2] = spaces[1];
    assert_ptr_equal(placer_improve(placer, demand, first), first);
}

static void hold(UNUSED struct command *command, proposal_done done, void *argument)
{
    held.done = done;
    held.argument = argument;
}

TEST(a_proposal_counts_against_its_node_until_it_ends)
{
    const struct vm *vm = run(1, 0, 2 * GIB);
    struct admin_session session =
        leader_session(&world.leader, CALLER_OPERATOR, fixture_key_id(FIXTURE_OPERATOR));
    Tccp__RequestId id = {.session = 1, .number = 1};
    Tccp__VmMigrate message = TCCP__VM_MIGRATE__INIT;
    Tccp__AdminRequest request = {.id = &id, .vm_migrate = &message};
    struct admin_call call = {.session = &session, .request = &request};

    message.vm = protobuf_data(digest_view(&vm->id));
    world.leader.hooks.propose = hold;
    assert_string_equal(pick(0), "node-1");
    admin_vm_migrate(&call);
    assert_string_equal(pick(0), "node-2");
    held.done(held.argument, STATUS_BUSY, NULL);
    assert_string_equal(pick(0), "node-1");
}

TEST(reserved_disks_use_up_the_room)
{
    const struct launch_policy policy = {.rule_count = 0};
    const struct placement_demand demand = {.policy = &policy, .new_disk_size = 6 * GIB};
    const struct digest id = fixture_digest("vm", 9);
    struct placer *placer = world.leader.reconciler->placer;

    spaces[0] = spaces[1] = spaces[2] = (struct directory_space){10 * GIB, 10 * GIB};
    placer_reserve(placer, &id, fixture_node(&world.core, 0), &demand);
    assert_string_equal(pick(4 * GIB), "node-0");
    assert_string_equal(pick(6 * GIB), "node-1");
    /* A new leader starts without reservations, and a late release does no harm. */
    placer_clear(placer);
    placer_release(placer, &id);
    assert_string_equal(pick(6 * GIB), "node-0");
}
