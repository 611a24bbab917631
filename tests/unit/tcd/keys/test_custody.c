/* When a member's seed is sealed anew. The state is real; the TPM's thread is the test's. */
#include "tcd/keys/custody.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

static struct {
    struct fixture fixture;
    unsigned sent;
} world;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return world.fixture.registry;
}

enum status host_send(struct host *host, const struct host_work *errand, host_done done,
                      void *argument)
{
    (void)host, (void)done, (void)argument;
    world.sent++;
    errand->free(errand->argument);
    return STATUS_OK;
}

TEST(a_seed_stays_as_the_first_release_reads_it_until_there_is_no_way_back)
{
    struct tcd tcd = {.raft_id = 1};
    struct in_force in_force = {.references = 1};

    fixture_start(&world.fixture, 1);
    custody_follow(&tcd, &in_force);
    assert_int_equal(world.sent, 0);
    fixture_raise_level(world.fixture.registry);
    custody_follow(&tcd, &in_force);
    assert_int_equal(world.sent, 1);
    assert_int_equal(in_force.references, 1);
    fixture_stop(&world.fixture);
}
