#include "tests/unit/tcd/state/large_registry.h"

#include "tcd/state/machine_snapshot.h"
#include "tests/support/vm/guest_fixture.h"

const struct registry *large_registry(void)
{
    static struct fixture fixture;

    if (!fixture.registry) {
        fixture_start_guests(&fixture, 1);
        for (unsigned vm = 0; vm < SNAPSHOT_SMALL_RECORD_COUNT_MAX; vm++) {
            fixture_run(&fixture, vm, 0);
        }
    }
    return fixture.registry;
}
