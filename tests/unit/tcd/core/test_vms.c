/* Launch, release of keys, grants, stop, fence, restart, tombstones; placement and what is pending.
 */
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <string.h>

#define assert_verdict(call, expected)                                                             \
    assert_string_equal(refusal_name(call), refusal_name(expected))

static enum refusal_code do_vm(struct fixture *fixture, enum command_kind kind, unsigned vm)
{
    struct command command = fixture_vm_command(fixture, kind, vm);

    return fixture_do(fixture, &command);
}

static enum refusal_code do_node(struct fixture *fixture, enum command_kind kind, unsigned node)
{
    struct command command = fixture_node_command(fixture, kind, node);

    return fixture_do(fixture, &command);
}

static void start(struct fixture *fixture)
{
    fixture_start(fixture, 4);
    for (unsigned i = 0; i < 4; i++) {
        fixture_register(fixture, i);
    }
}

static bool is_pending(const struct fixture *fixture, unsigned vm, enum pending_kind kind,
                       unsigned node)
{
    struct pending pending[PENDING_COUNT_MAX];
    const struct vm *known = fixture_vm(fixture, vm);
    size_t count = pending_of_vm(fixture->registry, known, pending);

    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == kind) {
            assert_ptr_equal(pending[i].node, fixture_node(fixture, node));
            assert_int_equal(pending[i].generation, known->generation);
            return true;
        }
    }
    return false;
}

/* I1: every way in which a node can be unfit, for every command that releases a key to it. */
enum unfitness { NO_LEASE_THERE, QUARANTINED_THERE, REVOKED_THERE, POLICY_MOVED, EXPIRED_MANIFEST };

static const struct {
    enum unfitness unfitness;
    enum refusal_code refusal;
} unfit[] = {
    {NO_LEASE_THERE, REFUSAL_NO_LEASE},           {QUARANTINED_THERE, REFUSAL_NODE_QUARANTINED},
    {REVOKED_THERE, REFUSAL_NODE_REVOKED},        {POLICY_MOVED, REFUSAL_STALE_VERSION},
    {EXPIRED_MANIFEST, REFUSAL_MANIFEST_EXPIRED},
};

static void make_unfit(struct fixture *fixture, unsigned node, enum unfitness unfitness)
{
    struct command command;

    switch (unfitness) {
    case NO_LEASE_THERE:
        fixture_expire(fixture, node);
        break;
    case QUARANTINED_THERE:
        assert_verdict(do_node(fixture, COMMAND_NODE_QUARANTINED, node), REFUSAL_NONE);
        break;
    case REVOKED_THERE:
        assert_verdict(do_node(fixture, COMMAND_NODE_REVOKED, node), REFUSAL_NONE);
        break;
    case POLICY_MOVED:
        fixture->manifest.version++;
        fixture->manifest.plain_revision++;
        fixture_apply_manifest(fixture);
        break;
    case EXPIRED_MANIFEST:
        command = fixture_command(fixture, COMMAND_MANIFEST_EXPIRED);
        assert_verdict(fixture_do(fixture, &command), REFUSAL_NONE);
        break;
    }
}

TEST(no_key_is_released_to_an_unfit_node)
{
    for (size_t i = 0; i < ARRAY_SIZE(unfit); i++) {
        struct fixture fixture;
        struct command command;

        start(&fixture);
        fixture_run(&fixture, 1, 0);
        fixture_run(&fixture, 2, 1);
        assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 2), REFUSAL_NONE);
        fixture_run(&fixture, 3, 1);
        command = fixture_migration(&fixture, 3, 0);
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
        make_unfit(&fixture, 0, unfit[i].unfitness);
        command = fixture_launch(&fixture, 9, 0);
        assert_verdict(fixture_do(&fixture, &command), unfit[i].refusal);
        assert_null(fixture_vm(&fixture, 9));
        command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 2, 0);
        assert_verdict(fixture_do(&fixture, &command), unfit[i].refusal);
        assert_verdict(do_vm(&fixture, COMMAND_KEY_REISSUED, 1), unfit[i].refusal);
        command = fixture_vm_command_at(&fixture, COMMAND_KEY_REISSUED, 3, 0);
        command.vm.destination = true;
        assert_verdict(fixture_do(&fixture, &command), unfit[i].refusal);
        assert_int_equal(fixture_vm(&fixture, 3)->release_count, 2);
        fixture_stop(&fixture);
    }
}

TEST(no_migration_goes_to_an_unfit_node)
{
    for (size_t i = 0; i < ARRAY_SIZE(unfit); i++) {
        struct fixture fixture;
        struct command command;

        start(&fixture);
        fixture_run(&fixture, 1, 1);
        fixture_run(&fixture, 2, 1);
        fixture_migrate(&fixture, 2, 0);
        make_unfit(&fixture, 0, unfit[i].unfitness);
        command = fixture_migration(&fixture, 1, 0);
        assert_verdict(fixture_do(&fixture, &command), unfit[i].refusal);
        /* Rule (f): nor is one that was on its way finished. */
        command = fixture_migration_command(&fixture, COMMAND_MIGRATION_DONE, 2, SIDE_SOURCE);
        assert_verdict(fixture_do(&fixture, &command), unfit[i].refusal);
        if (unfit[i].unfitness != POLICY_MOVED) {
            assert_true(is_pending(&fixture, 2, PENDING_ABORT, 1));
        }
        fixture_stop(&fixture);
    }
}

TEST(the_vms_own_policy_decides_too)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 1);
    command.launch_authorized.policy.rule_count = 1;
    strcpy(command.launch_authorized.policy.rules[0].key, "zone");
    command.launch_authorized.policy.rules[0].value_count = 2;
    strcpy(command.launch_authorized.policy.rules[0].values[0], "nowhere");
    strcpy(command.launch_authorized.policy.rules[0].values[1], "even");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    registry_rest_on_node(fixture_node(&fixture, 0), &command.rests);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture_grant(&fixture, 1);
    assert_verdict(do_vm(&fixture, COMMAND_LAUNCHED, 1), REFUSAL_NONE);
    command = fixture_migration(&fixture, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    command = fixture_migration(&fixture, 1, 2);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_launch(&fixture, 2, 0);
    command.launch_authorized.policy.needs_host_profile = true;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    fixture_stop(&fixture);
}

TEST(a_cordoned_node_gets_no_new_vms_but_keeps_its_own)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    fixture_run(&fixture, 3, 1);
    assert_verdict(do_node(&fixture, COMMAND_NODE_CORDONED, 0), REFUSAL_NONE);
    command = fixture_launch(&fixture, 2, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    command = fixture_migration(&fixture, 3, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    assert_verdict(do_vm(&fixture, COMMAND_KEY_REISSUED, 1), REFUSAL_NONE);
    fixture_stop(&fixture);
}

TEST(a_vm_is_created_once)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_ALREADY_EXISTS);
    fixture_stop(&fixture);
}

/* Under sanitizers, the records of that many VMs take gigabytes. */
LONG_TEST(vms_have_a_limit)
{
    struct fixture fixture;
    struct command command;
    struct outcome outcome;

    start(&fixture);
    command = fixture_launch(&fixture, 0, 0);
    for (unsigned vm = 0; vm <= CORE_VM_COUNT_MAX; vm++) {
        enum refusal_code expected = vm < CORE_VM_COUNT_MAX ? REFUSAL_NONE : REFUSAL_LIMIT;

        command.launch_authorized.vm = fixture_digest("vm", vm);
        assert_int_equal(registry_apply(fixture.registry, &command, &outcome), expected);
    }
    fixture_stop(&fixture);
}

TEST(the_ticket_of_a_deleted_vm_is_worthless)
{
    struct fixture fixture;
    struct command launch, purge;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_DELETED, 1), REFUSAL_WRONG_STATE);
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 1), REFUSAL_NONE);
    assert_verdict(do_vm(&fixture, COMMAND_VM_DELETED, 1), REFUSAL_NONE);
    assert_int_equal(fixture_node(&fixture, 0)->vm_count, 0);
    launch = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &launch), REFUSAL_TOMBSTONE);
    assert_verdict(do_vm(&fixture, COMMAND_RESTART_AUTHORIZED, 1), REFUSAL_TOMBSTONE);

    /* Once its ticket has expired the tombstone goes, and the ticket stays worthless. */
    purge = fixture_command(&fixture, COMMAND_TOMBSTONES_PURGED);
    purge.tombstones_purged.horizon_s = launch.launch_authorized.ticket_expiry_s - 1;
    assert_verdict(fixture_do(&fixture, &purge), REFUSAL_NONE);
    assert_non_null(fixture_vm(&fixture, 1));
    purge.tombstones_purged.horizon_s++;
    assert_verdict(fixture_do(&fixture, &purge), REFUSAL_NONE);
    assert_null(fixture_vm(&fixture, 1));
    assert_verdict(fixture_do(&fixture, &launch), REFUSAL_TICKET_EXPIRED);
    assert_verdict(fixture_do(&fixture, &purge), REFUSAL_ALREADY_EXISTS);
    fixture_stop(&fixture);
}

/* The customer of that VM may ask for things. */
static void add_customer(struct fixture *fixture, unsigned vm)
{
    struct command command = fixture_command(fixture, COMMAND_USER_ADDED);
    uint8_t storage[CORE_KEY_SIZE_MAX];

    command.user_added.name.text[0] = (char)('a' + vm);
    command.user_added.role = USER_CUSTOMER;
    command.user_added.key = fixture_key(2000 + vm, storage);
    assert_verdict(fixture_do(fixture, &command), REFUSAL_NONE);
}

TEST(customers_act_on_their_own_vms_only)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    add_customer(&fixture, 1);
    add_customer(&fixture, 2);
    command = fixture_launch(&fixture, 1, 0);
    command.actor = fixture_key_id(2002);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    command.actor = fixture_key_id(2001);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOP_REQUESTED, 1);
    command.actor = fixture_key_id(2002);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    command.actor = fixture_key_id(FIXTURE_AUDITOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    /* What nobody may ask for, nobody may. */
    command = fixture_vm_command(&fixture, COMMAND_GRANT_ISSUED, 1);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    fixture_stop(&fixture);
}

/* A new leader has none of the launch: the node proves it again, wherever the VM has moved. */
TEST(a_vm_that_runs_may_be_proved_again)
{
    struct fixture fixture;
    struct command command;
    uint64_t generation;
    uint64_t leaves;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    generation = fixture_vm(&fixture, 1)->generation;
    leaves = registry_audit(fixture.registry)->size;
    command = fixture_vm_command(&fixture, COMMAND_LAUNCHED, 1);
    command.vm.proof = fixture_digest("another proof", 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture_vm(&fixture, 1)->generation, generation);
    assert_int_equal(fixture_vm(&fixture, 1)->state, VM_RUNNING);
    assert_true(digest_equal(&fixture_vm(&fixture, 1)->proof, &command.vm.proof));
    assert_int_equal(registry_audit(fixture.registry)->size, leaves + 1);
    command = fixture_vm_command_at(&fixture, COMMAND_LAUNCHED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_REGISTRATION);
    fixture_stop(&fixture);
}

TEST(reports_of_another_registration_are_refused)
{
    static const enum command_kind kinds[] = {COMMAND_LAUNCHED,     COMMAND_GRANT_ISSUED,
                                              COMMAND_KEY_REISSUED, COMMAND_VM_STOPPED,
                                              COMMAND_VM_READOPTED, COMMAND_COPY_DESTROYED};
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        command = fixture_vm_command_at(&fixture, kinds[i], 1, 1);
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_REGISTRATION);
    }
    fixture_expire(&fixture, 1);
    command = fixture_vm_command_at(&fixture, COMMAND_VM_FENCED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_REGISTRATION);
    fixture_stop(&fixture);
}

TEST(reports_without_a_lease_are_refused)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture_expire(&fixture, 0);
    assert_verdict(do_vm(&fixture, COMMAND_LAUNCHED, 1), REFUSAL_NO_LEASE);
    assert_verdict(do_vm(&fixture, COMMAND_GRANT_ISSUED, 1), REFUSAL_NO_LEASE);
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 1), REFUSAL_NO_LEASE);
    fixture_stop(&fixture);
}

TEST(grants_go_to_nodes_in_good_standing_once_a_generation)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(is_pending(&fixture, 1, PENDING_LAUNCH, 0));
    assert_true(is_pending(&fixture, 1, PENDING_GRANT, 0));
    fixture_grant(&fixture, 1);
    assert_false(is_pending(&fixture, 1, PENDING_GRANT, 0));
    assert_verdict(do_vm(&fixture, COMMAND_GRANT_ISSUED, 1), REFUSAL_ALREADY_EXISTS);
    command = fixture_launch(&fixture, 2, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_verdict(do_node(&fixture, COMMAND_NODE_QUARANTINED, 1), REFUSAL_NONE);
    assert_verdict(do_vm(&fixture, COMMAND_GRANT_ISSUED, 2), REFUSAL_NODE_QUARANTINED);
    assert_verdict(do_node(&fixture, COMMAND_NODE_REVOKED, 1), REFUSAL_NONE);
    assert_verdict(do_vm(&fixture, COMMAND_GRANT_ISSUED, 2), REFUSAL_NODE_REVOKED);
    fixture_stop(&fixture);
}

/* Rule (a). */
TEST(every_decision_on_who_runs_raises_the_generation)
{
    struct fixture fixture;
    struct command command;
    uint64_t generation;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    generation = fixture_vm(&fixture, 1)->generation;
    fixture_register(&fixture, 0);
    assert_true(is_pending(&fixture, 1, PENDING_READOPT, 0));
    assert_verdict(do_vm(&fixture, COMMAND_VM_READOPTED, 1), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.generation, ++generation);
    assert_verdict(do_vm(&fixture, COMMAND_VM_READOPTED, 1), REFUSAL_WRONG_STATE);
    fixture_expire(&fixture, 0);
    assert_true(is_pending(&fixture, 1, PENDING_FENCE, 0));
    assert_verdict(do_vm(&fixture, COMMAND_VM_FENCED, 1), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.generation, ++generation);
    command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.generation, ++generation);
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 1), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.generation, ++generation);
    fixture_stop(&fixture);
}

TEST(a_vm_is_not_fenced_while_its_node_has_a_lease)
{
    struct fixture fixture;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_FENCED, 1), REFUSAL_WRONG_STATE);
    fixture_expire(&fixture, 0);
    fixture_register(&fixture, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_FENCED, 1), REFUSAL_WRONG_STATE);
    fixture_stop(&fixture);
}

TEST(a_fenced_vm_starts_elsewhere_and_its_old_copy_is_destroyed)
{
    struct fixture fixture;
    struct command command;
    const struct digest id = fixture_digest("vm", 1);

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    fixture_expire(&fixture, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_FENCED, 1), REFUSAL_NONE);
    command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_false(is_pending(&fixture, 1, PENDING_DESTROY, 0)); /* nobody there to ask */
    fixture_register(&fixture, 0);
    assert_true(is_pending(&fixture, 1, PENDING_DESTROY, 0));
    assert_int_equal(pending_copy_fate(fixture.registry, &id, fixture_node(&fixture, 0), 0),
                     COPY_DESTROY);
    assert_int_equal(pending_copy_fate(fixture.registry, &id, fixture_node(&fixture, 1), 0),
                     COPY_OWNED);
    command = fixture_vm_command_at(&fixture, COMMAND_COPY_DESTROYED, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_false(is_pending(&fixture, 1, PENDING_DESTROY, 0));
    assert_int_equal(fixture_node(&fixture, 0)->vm_count, 0);
    assert_int_equal(fixture_node(&fixture, 1)->vm_count, 1);
    fixture_stop(&fixture);
}

TEST(a_fenced_vm_whose_node_comes_back_with_it_is_readopted)
{
    struct fixture fixture;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    fixture_expire(&fixture, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_FENCED, 1), REFUSAL_NONE);
    fixture_register(&fixture, 0);
    assert_true(is_pending(&fixture, 1, PENDING_READOPT, 0));
    assert_verdict(do_vm(&fixture, COMMAND_VM_READOPTED, 1), REFUSAL_NONE);
    assert_int_equal(fixture_vm(&fixture, 1)->state, VM_RESUMING);
    fixture_stop(&fixture);
}

TEST(an_inventory_newer_than_the_state_is_not_destroyed)
{
    struct fixture fixture;
    const struct digest id = fixture_digest("vm", 1);
    uint64_t generation;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    generation = fixture_vm(&fixture, 1)->generation;
    assert_int_equal(
        pending_copy_fate(fixture.registry, &id, fixture_node(&fixture, 1), generation),
        COPY_DESTROY);
    assert_int_equal(
        pending_copy_fate(fixture.registry, &id, fixture_node(&fixture, 1), generation + 1),
        COPY_KEEP);
    fixture_stop(&fixture);
}

TEST(a_lost_vm_starts_again_only_where_its_policy_says_so)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    command = fixture_launch(&fixture, 1, 0);
    command.launch_authorized.policy.may_restart = false;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
    command.vm.cause = STOP_FAILED;
    strcpy(command.vm.detail, "no memory");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture_vm(&fixture, 1)->state, VM_LOST);
    assert_string_equal(fixture_vm(&fixture, 1)->detail, "no memory");
    assert_verdict(do_vm(&fixture, COMMAND_RESTART_AUTHORIZED, 1), REFUSAL_NO_PLACEMENT);
    fixture_stop(&fixture);
}

TEST(a_stop_that_was_asked_for_is_pending_until_it_is_reported)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    fixture_run(&fixture, 1, 0);
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOP_REQUESTED, 1), REFUSAL_NONE);
    assert_true(is_pending(&fixture, 1, PENDING_STOP, 0));
    command = fixture_migration(&fixture, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 1), REFUSAL_NONE);
    assert_int_equal(fixture_vm(&fixture, 1)->state, VM_STOPPED);
    assert_false(is_pending(&fixture, 1, PENDING_STOP, 0));
    fixture_stop(&fixture);
}

TEST(placement_takes_the_emptiest_fit_node)
{
    struct fixture fixture;
    const struct launch_policy any_zone = {.rule_count = 0};
    const struct launch_policy odd_zone = {
        .rule_count = 1, .rules = {{.key = "zone", .value_count = 1, .values = {"odd"}}}};
    const struct placement_demand anywhere = {.policy = &any_zone}, odd = {.policy = &odd_zone};

    start(&fixture);
    assert_ptr_equal(placement_pick(fixture.registry, &anywhere, 0), fixture_node(&fixture, 0));
    fixture_run(&fixture, 1, 0);
    assert_ptr_equal(placement_pick(fixture.registry, &anywhere, 0), fixture_node(&fixture, 1));
    assert_ptr_equal(placement_pick(fixture.registry, &anywhere, fixture_node(&fixture, 1)->id),
                     fixture_node(&fixture, 2));
    assert_verdict(do_node(&fixture, COMMAND_NODE_CORDONED, 1), REFUSAL_NONE);
    assert_ptr_equal(placement_pick(fixture.registry, &odd, 0), fixture_node(&fixture, 3));
    fixture_expire(&fixture, 3);
    assert_null(placement_pick(fixture.registry, &odd, 0));
    fixture_stop(&fixture);
}

/* ---- what nodes have ---- */

static void has(struct fixture *fixture, unsigned node, const struct host_resources *host)
{
    struct command command = fixture_node_command(fixture, COMMAND_HOST_REPORTED, node);

    command.host_reported = *host;
    assert_verdict(fixture_do(fixture, &command), REFUSAL_NONE);
}

/* VMs of the fixture have 1 MiB. */
TEST(a_node_takes_no_more_than_it_has_memory_for)
{
    const struct host_resources two_mib = {.memory_size = 2 << 20};
    struct fixture fixture;
    struct command command;
    struct placement_demand demand;

    start(&fixture);
    fixture_raise_level(fixture.registry);
    for (unsigned node = 0; node < 3; node++) {
        has(&fixture, node, &two_mib);
    }
    assert_verdict(do_node(&fixture, COMMAND_NODE_CORDONED, 3), REFUSAL_NONE);
    fixture_run(&fixture, 1, 0);
    fixture_run(&fixture, 2, 0);
    /* Whoever saw room there is to look again. */
    command = fixture_launch(&fixture, 3, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_STALE_VERSION);
    /* A migration needs its room at both ends, until the copy that is left is destroyed. */
    command = fixture_migration(&fixture, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(placement_memory_left(fixture_node(&fixture, 0)), 0);
    assert_int_equal(placement_memory_left(fixture_node(&fixture, 1)), 1 << 20);
    demand = placement_demand_of(fixture_vm(&fixture, 2), NULL);
    demand.memory_size = 2 << 20;
    assert_ptr_equal(placement_pick(fixture.registry, &demand, 0), fixture_node(&fixture, 2));
    demand.memory_size++;
    assert_null(placement_pick(fixture.registry, &demand, 0));
    assert_string_equal(placement_reasons(fixture.registry, &demand, NULL, 0, true).text,
                        "too little memory left (2 MiB at most): node-0, node-1, node-2; "
                        "cordoned: node-3");
    assert_string_equal(placement_reasons(fixture.registry, &demand, NULL, 0, false).text,
                        "too little memory left (2 MiB at most): 3 nodes; cordoned: 1 node");
    /* What has ended takes none; nor does a snapshot forget anything. */
    assert_verdict(do_vm(&fixture, COMMAND_VM_STOPPED, 2), REFUSAL_NONE);
    assert_int_equal(placement_memory_left(fixture_node(&fixture, 0)), 1 << 20);
    fixture_stop(&fixture);
}

TEST(a_running_guest_moves_to_its_own_kind_of_cpu_only)
{
    static const struct {
        struct host_resources from, to;
        enum refusal_code verdict;
    } moves[] = {
        {{.accelerator = "kvm", .cpu_model = "A"},
         {.accelerator = "kvm", .cpu_model = "B"},
         REFUSAL_NO_PLACEMENT},
        {{.accelerator = "kvm", .cpu_model = "A"},
         {.accelerator = "tcg", .cpu_model = "A"},
         REFUSAL_NO_PLACEMENT},
        {{.accelerator = "kvm", .cpu_model = "A"},
         {.accelerator = "kvm", .cpu_model = "A"},
         REFUSAL_NONE},
        {{.accelerator = "tcg", .cpu_model = "A"},
         {.accelerator = "tcg", .cpu_model = "B"},
         REFUSAL_NONE},
        /* One of them never said. */
        {{.accelerator = "kvm", .cpu_model = "A"}, {.cpu_count = 1}, REFUSAL_NONE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(moves); i++) {
        struct fixture fixture;
        struct command command;

        start(&fixture);
        fixture_raise_level(fixture.registry);
        has(&fixture, 0, &moves[i].from);
        has(&fixture, 1, &moves[i].to);
        fixture_run(&fixture, 1, 0);
        command = fixture_migration(&fixture, 1, 1);
        assert_verdict(fixture_do(&fixture, &command), moves[i].verdict);
        fixture_stop(&fixture);
    }
}

TEST(a_node_without_a_launcher_gets_no_vm)
{
    const struct host_resources none = {.memory_size = 1 << 30, .accelerator = "none"};
    struct fixture fixture;
    struct command command;

    start(&fixture);
    fixture_raise_level(fixture.registry);
    has(&fixture, 0, &none);
    command = fixture_launch(&fixture, 1, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NO_PLACEMENT);
    fixture_stop(&fixture);
}

/* ---- starts that nobody asked for ---- */

static void lose_node(struct fixture *fixture, unsigned vm, unsigned node)
{
    fixture_expire(fixture, node);
    assert_verdict(do_vm(fixture, COMMAND_VM_FENCED, vm), REFUSAL_NONE);
}

TEST(a_vm_that_is_lost_with_its_node_starts_anew_by_its_policy)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    fixture_raise_level(fixture.registry);
    fixture_run(&fixture, 1, 0);
    lose_node(&fixture, 1, 0);
    assert_string_equal(fixture_vm(&fixture, 1)->detail,
                        "its node lost its lease, and was not back in time");
    assert_true(is_pending(&fixture, 1, PENDING_RESTART, 1));
    /* Its node is back, perhaps with it: that is seen first. */
    fixture_register(&fixture, 0);
    assert_true(is_pending(&fixture, 1, PENDING_READOPT, 0));
    assert_false(is_pending(&fixture, 1, PENDING_RESTART, 1));
    /* Also where the new start was proposed before. */
    command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
    command.vm.cause = STOP_LOST;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_false(is_pending(&fixture, 1, PENDING_READOPT, 0));
    assert_true(is_pending(&fixture, 1, PENDING_RESTART, 1));
    command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_string_equal(fixture_vm(&fixture, 1)->detail,
                        "started anew from its image: its node lost its lease, and was not back in "
                        "time");
    /* That start fails, or its node goes before the VM runs: nobody starts it again and again. */
    lose_node(&fixture, 1, 1);
    assert_false(is_pending(&fixture, 1, PENDING_RESTART, 2));
    command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 2);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    fixture_stop(&fixture);
}

TEST(an_ephemeral_vm_restarts_if_its_node_returns_without_it_before_the_fence)
{
    struct fixture fixture;
    struct command command;

    start(&fixture);
    fixture_raise_level(fixture.registry);
    fixture_run(&fixture, 1, 0);
    fixture_register(&fixture, 0);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
    command.vm.cause = STOP_LOST;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(pending_is_to_restart(fixture.registry, fixture_vm(&fixture, 1)));
    fixture_stop(&fixture);
}

TEST(a_vm_does_not_start_anew_by_itself)
{
    /* why not */
    enum { START_FAILED, IT_WAS_TO_STOP, POLICY_SAYS_NO, IT_IS_PAUSED_THERE, CASE_COUNT };

    for (int i = 0; i < CASE_COUNT; i++) {
        struct fixture fixture;
        struct command command;

        start(&fixture);
        fixture_raise_level(fixture.registry);
        add_customer(&fixture, 1);
        command = fixture_launch(&fixture, 1, 0);
        command.launch_authorized.policy.may_restart = i != POLICY_SAYS_NO;
        command.launch_authorized.policy.on_quarantine = ON_QUARANTINE_PAUSE;
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
        if (i != START_FAILED) {
            assert_verdict(do_vm(&fixture, COMMAND_LAUNCHED, 1), REFUSAL_NONE);
        }
        if (i == START_FAILED) {
            command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
            command.vm.cause = STOP_FAILED;
            assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
        } else if (i == IT_WAS_TO_STOP) {
            assert_verdict(do_vm(&fixture, COMMAND_VM_STOP_REQUESTED, 1), REFUSAL_NONE);
        } else if (i == IT_IS_PAUSED_THERE) {
            assert_verdict(do_node(&fixture, COMMAND_NODE_QUARANTINED, 0), REFUSAL_NONE);
            assert_verdict(do_vm(&fixture, COMMAND_GRANT_WITHDRAWN, 1), REFUSAL_NONE);
        }
        if (i != START_FAILED) {
            lose_node(&fixture, 1, 0);
        }
        assert_int_equal(fixture_vm(&fixture, 1)->state, VM_LOST);
        assert_false(is_pending(&fixture, 1, PENDING_RESTART, 1));
        /* Its customer may ask for it all the same. */
        command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, 1, 1);
        command.actor = fixture_vm(&fixture, 1)->customer;
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
        fixture_stop(&fixture);
    }
}
