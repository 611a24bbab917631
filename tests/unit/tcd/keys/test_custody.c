/* When a member's seed is sealed anew. The TPM's thread is the test's. */
#include "tcd/core/codec/level.h"
#include "tcd/keys/custody.h"

#include "tests/support/base/test.h"

static struct {
    unsigned sent;
} world;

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
    const struct custody custody = {0};
    struct in_force in_force = {.references = 1};

    custody_follow(&custody, LEVEL_FIRST, &in_force);
    assert_int_equal(world.sent, 0);
    custody_follow(&custody, LEVEL_LATEST, &in_force);
    assert_int_equal(world.sent, 1);
    assert_int_equal(in_force.references, 1);
}
