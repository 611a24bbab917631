/* What a drain makes of what the coordinator says of a VM. */
#include "cli/node/node_drain.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"

#include <string.h>

static Tccp__VmStatus status_of(const char *state, const char *node, uint64_t migration,
                                uint64_t last_migration)
{
    Tccp__VmStatus status = TCCP__VM_STATUS__INIT;

    status.state = protobuf_string(state);
    status.node = protobuf_string(node);
    status.migration = migration;
    status.last_migration = last_migration;
    status.detail = protobuf_string("no room");
    return status;
}

TEST(a_vm_has_left_when_it_ended_or_another_node_owns_it)
{
    static const char *const ends[] = {"stopped", "lost", "deleted"};
    struct drain_vm vm = {.state = DRAIN_LEFT};
    Tccp__VmStatus status = status_of("resuming", "n2", 0, 7);

    drain_vm_look(&vm, &status, "n1");
    assert_int_equal(vm.state, DRAIN_MOVED);
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        status = status_of(ends[i], "n1", 0, 0);
        vm.state = DRAIN_WAITS;
        drain_vm_look(&vm, &status, "n1");
        assert_int_equal(vm.state, DRAIN_ENDED);
    }
    vm.state = DRAIN_MOVES;
    drain_vm_look(&vm, NULL, "n1");
    assert_int_equal(vm.state, DRAIN_ENDED);
}

TEST(a_migration_that_fails_is_tried_again_and_then_left)
{
    struct drain_vm vm = {.state = DRAIN_MOVES};
    Tccp__VmStatus status;

    for (uint64_t migration = 1; migration <= DRAIN_FAILURE_MAX; migration++) {
        vm.migration = migration;
        status = status_of("migrating", "n1", migration, migration - 1);
        drain_vm_look(&vm, &status, "n1");
        assert_int_equal(vm.state, DRAIN_MOVES);
        status = status_of("running", "n1", 0, migration);
        drain_vm_look(&vm, &status, "n1");
        assert_int_equal(vm.state, migration < DRAIN_FAILURE_MAX ? DRAIN_WAITS : DRAIN_LEFT);
    }
    assert_string_equal(vm.reason, "no room");
    /* It does not come back by itself. */
    drain_vm_look(&vm, &status, "n1");
    assert_int_equal(vm.state, DRAIN_LEFT);
}

TEST(somebody_elses_migration_is_waited_for)
{
    struct drain_vm vm = {.state = DRAIN_WAITS};
    Tccp__VmStatus status = status_of("migrating", "n1", 3, 2);

    drain_vm_look(&vm, &status, "n1");
    assert_int_equal(vm.state, DRAIN_MOVES);
    status = status_of("running", "n1", 0, 3);
    drain_vm_look(&vm, &status, "n1");
    assert_int_equal(vm.state, DRAIN_WAITS);
    assert_int_equal(vm.failures, 0);
}

TEST(only_after_a_failed_migration_does_a_vm_wait_for_a_place)
{
    const struct refusal no_place = {.code = REFUSAL_NO_PLACEMENT};
    const Tccp__VmStatus failed = status_of("running", "n1", 0, 1);
    struct drain_vm vm = {.state = DRAIN_WAITS};

    drain_vm_refused(&vm, &no_place);
    assert_int_equal(vm.state, DRAIN_LEFT);

    vm = (struct drain_vm){.state = DRAIN_MOVES, .migration = 1};
    for (unsigned round = 0; round <= DRAIN_CLEANUP_ROUNDS; round++) {
        drain_vm_look(&vm, &failed, "n1");
        assert_int_equal(vm.state, DRAIN_WAITS);
        drain_vm_refused(&vm, &no_place);
    }
    assert_int_equal(vm.state, DRAIN_LEFT);
}

static void look_patiently(struct drain_vm *vm, const Tccp__VmStatus *status)
{
    for (unsigned round = 0; round < DRAIN_SHARE_ROUNDS; round++) {
        assert_false(vm->must_cancel);
        drain_vm_look(vm, status, "n1");
    }
}

TEST(a_service_that_returns_soon_does_not_keep_a_vm_from_moving)
{
    struct drain_vm vm = {.state = DRAIN_WAITS};
    Tccp__VmStatus status = status_of("running", "n1", 0, 0);

    status.share_service = protobuf_data(view_string("a key"));
    drain_vm_look(&vm, &status, "n1");
    assert_int_equal(vm.unserved_rounds, 1);
    status.share_service_connected = true;
    look_patiently(&vm, &status);
    assert_int_equal(vm.unserved_rounds, 0);
    assert_string_equal(vm.reason, "");
}

TEST(the_share_is_not_blamed_for_a_vm_that_could_not_move_with_it)
{
    static const Tccp__Mobility obstacles[] = {TCCP__MOBILITY__MOBILITY_NO_DESTINATION,
                                               TCCP__MOBILITY__MOBILITY_FORBIDDEN};
    const struct refusal refusal = refusal_make(REFUSAL_NO_PLACEMENT, "there is no other node");

    for (size_t i = 0; i < ARRAY_SIZE(obstacles); i++) {
        struct drain_vm vm = {.state = DRAIN_WAITS};
        Tccp__VmStatus status = status_of("running", "n1", 0, 0);

        status.share_service = protobuf_data(view_string("a key"));
        drain_vm_look(&vm, &status, "n1");
        status.mobility = obstacles[i];
        drain_vm_look(&vm, &status, "n1");
        assert_int_equal(vm.unserved_rounds, 0);
        drain_vm_refused(&vm, &refusal);
        look_patiently(&vm, &status);
        assert_non_null(strstr(vm.reason, refusal.detail));
    }
}

TEST(a_migration_whose_share_is_denied_is_cancelled_and_not_tried_again)
{
    struct drain_vm vm = {.state = DRAIN_WAITS};
    Tccp__VmStatus status = status_of("migrating", "n1", 3, 2);

    status.share_service = protobuf_data(view_string("a key"));
    status.share_service_connected = true;
    status.share_waits_since_s = 1;
    status.share_waiting_node = protobuf_string("n2");
    look_patiently(&vm, &status);
    status.share_denial = protobuf_string("not-closed");
    look_patiently(&vm, &status);
    assert_true(vm.must_cancel);

    status = status_of("running", "n1", 0, 3);
    drain_vm_look(&vm, &status, "n1");
    assert_true(!vm.must_cancel && vm.unserved_rounds == DRAIN_SHARE_ROUNDS);
    assert_non_null(strstr(vm.reason, "denied that: not-closed"));
}

TEST(a_vm_is_left_if_its_own_node_waits_for_the_share)
{
    struct drain_vm vm = {.state = DRAIN_WAITS};
    Tccp__VmStatus status = status_of("launching", "n1", 0, 0);

    status.share_service = protobuf_data(view_string("a key"));
    status.share_waits_since_s = 1;
    status.share_waiting_node = protobuf_string("n1");
    look_patiently(&vm, &status);
    assert_int_equal(vm.state, DRAIN_LEFT);
    assert_non_null(strstr(vm.reason, "tccp-share is not connected"));
}
