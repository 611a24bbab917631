#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include "tcd/state/machine_snapshot.h"

TEST(a_large_state_is_serialized_later_as_it_was_when_it_was_taken)
{
    OWN(bytes) struct bytes expected = {0};
    struct replica_snapshot snapshot;
    struct fixture fixture;
    struct view streamed;
    unsigned failed_children = 0;

    fixture_start_guests(&fixture, 1);
    for (unsigned vm = 0; vm < SNAPSHOT_SMALL_RECORD_COUNT_MAX; vm++) {
        fixture_run(&fixture, vm, 0);
    }
    assert_ok(registry_snapshot(fixture.registry, &expected));
    assert_ok(machine_snapshot_take(fixture.registry, false, &failed_children, &snapshot));
    assert_int_equal(snapshot.part_count, 0);
    fixture_delete(&fixture, 0);
    assert_ok(snapshot.wait(snapshot.owner, &streamed));
    assert_true(view_equal(streamed, bytes_view(&expected)));
    snapshot.release(snapshot.owner);

    /* The state is larger than a pipe, so the child cannot have finished. */
    assert_ok(machine_snapshot_take(fixture.registry, false, &failed_children, &snapshot));
    snapshot.cancel(snapshot.owner);
    assert_status(snapshot.wait(snapshot.owner, &streamed), STATUS_CLOSED);
    snapshot.release(snapshot.owner);
    fixture_stop(&fixture);
}
