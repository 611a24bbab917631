/* A guest that destroys its own structures costs one bounded scan, and gains no health by it. */
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/health/findings_text.h"
#include "tests/support/health/toy_guest.h"

#include <inttypes.h>

static uint64_t seed;

/* The same few bytes for a seed and a round. */
static void damage(struct toy_guest *toy, unsigned round)
{
    const uint64_t input[] = {seed, round};
    struct digest bytes = sha256(VIEW_OF_ARRAY(input));

    toy_guest_damage(toy, (struct view){bytes.bytes, 5 + 5 * (seed % 6)});
}

static bool is_healthy(const struct scan_result *result)
{
    for (unsigned i = 0; i < FOUND_COUNT; i++) {
        if (result->findings.has[i] && health_finding_weight(i) >= WEIGHT_UNKNOWN) {
            return false;
        }
    }
    return true;
}

static void for_each_seed(void (*run)(struct toy_guest *toy))
{
    uint64_t only = test_program.only_seed, last = repetitions(50, 3000);

    for (seed = only ? only : 1; seed <= (only ? only : last); seed++) {
        struct toy_guest toy;

        toy_guest_open(&toy, 4 + seed % 2, true);
        (void)toy_probe(&toy, TOY_PLAIN + 1);
        run(&toy);
        toy_guest_close(&toy);
    }
}

static void hook_after_damage(struct toy_guest *toy)
{
    uint8_t *code = toy_at(toy, TOY_PLAIN);
    const struct scan_result *result;

    assert_true(is_healthy(toy_guest_scan(toy)));
    damage(toy, 0);
    *code = 0xf4;
    result = toy_guest_scan(toy);
    if (is_healthy(result)) {
        fail_msg("seed %" PRIu64 ": only %s", seed, findings_text(&result->findings).text);
    }
}

TEST(no_damage_makes_patched_code_healthy)
{
    for_each_seed(hook_after_damage);
}

static void damage_between_looks(struct toy_guest *toy)
{
    toy->meanwhile = damage;
    damage(toy, 0);
    (void)toy_guest_scan(toy);
    (void)toy_guest_scan(toy);
}

TEST(a_scan_ends_while_the_damage_goes_on)
{
    for_each_seed(damage_between_looks);
}
