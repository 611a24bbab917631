/*
 * The rule of cpu-covert-channel on drawn guests. A sender is found, and under any other load is
 * never healthy; work whose lengths have one hill is never accused. Run one seed alone with
 * `test_intervals_property SEED`.
 */
#include "lib/health/run_intervals.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"

#include <inttypes.h>

struct drawn_guest {
    uint64_t random;
    struct run_intervals cpu;
};

static uint64_t between(struct drawn_guest *guest, uint64_t least, uint64_t most)
{
    guest->random ^= guest->random << 13;
    guest->random ^= guest->random >> 7;
    guest->random ^= guest->random << 17;
    return least + (guest->random >> 16) % (most - least + 1);
}

static void after(struct drawn_guest *guest, uint64_t passed_us, enum thread_switch kind)
{
    run_intervals_take(&guest->cpu, kind, guest->cpu.last_ns + passed_us * 1000);
}

static void run(struct drawn_guest *guest, uint64_t length_us, bool is_disturbed)
{
    after(guest, length_us / 2, is_disturbed ? SWITCH_PREEMPTED : SWITCH_ASLEEP);
    after(guest, is_disturbed ? between(guest, length_us / 4, length_us * 4) : 0, SWITCH_IN);
    after(guest, length_us - length_us / 2, SWITCH_ASLEEP);
    after(guest, between(guest, 300, 20000), SWITCH_IN);
}

static struct health_findings judged(const struct drawn_guest *guest)
{
    struct health_findings findings = {0};

    run_intervals_judge(&guest->cpu, 1, false, &findings);
    return findings;
}

static void for_each_seed(bool (*holds)(struct drawn_guest *guest))
{
    const uint64_t only = test_program.only_seed, count = repetitions(300, 100000);

    for (uint64_t seed = only ? only : 1; seed <= (only ? only : count); seed++) {
        struct drawn_guest guest = {.random = seed * 0x9e3779b97f4a7c15U + 1};

        after(&guest, 1, SWITCH_IN);
        run(&guest, 0, false);
        if (!holds(&guest)) {
            fail_msg("with the seed %" PRIu64, seed);
        }
    }
}

/* Lengths at least 1.5 times apart that are kept to within 4 %, a fifth to four fifths of ones. */
static void bits_send(struct drawn_guest *guest, uint64_t zeroes_disturbed, uint64_t ones_disturbed)
{
    const uint64_t zero_us = between(guest, 1000, 50000);
    const uint64_t one_us = zero_us * between(guest, 150, 600) / 100;
    const uint64_t count = between(guest, INTERVAL_COUNT_MIN, 400);
    const uint64_t one_count = between(guest, (count + 4) / 5, count * 4 / 5);

    for (uint64_t i = 0; i < count; i++) {
        const uint64_t length_us =
            (i < one_count ? one_us : zero_us) * between(guest, 96, 104) / 100;

        run(guest, length_us,
            between(guest, 1, 100) <= (i < one_count ? ones_disturbed : zeroes_disturbed));
    }
}

static bool is_found(struct drawn_guest *guest)
{
    bits_send(guest, 0, 0);
    return judged(guest).has[FOUND_TWO_PEAKS];
}

TEST(a_sender_is_found)
{
    for_each_seed(is_found);
}

static bool is_not_healthy(struct drawn_guest *guest)
{
    const uint64_t zeroes_disturbed = between(guest, 0, 100);
    struct health_findings findings;

    bits_send(guest, zeroes_disturbed, between(guest, zeroes_disturbed, 100));
    findings = judged(guest);
    return findings.has[FOUND_TWO_PEAKS] || findings.has[FOUND_CPUS_CONTENDED] ||
           findings.has[FOUND_FEW_INTERVALS];
}

TEST(no_other_load_makes_a_sender_healthy)
{
    for_each_seed(is_not_healthy);
}

/* Each length is the sum of one to four even draws: from flat to a bell, narrow or wide. */
static bool is_not_accused(struct drawn_guest *guest)
{
    const uint64_t least_us = between(guest, 100, 30000);
    const uint64_t spread_us = least_us * between(guest, 0, 500) / 100;
    const uint64_t part_count = between(guest, 1, 4), disturbed = between(guest, 0, 50);

    for (uint64_t count = between(guest, 0, 300); count > 0; count--) {
        uint64_t length_us = least_us;

        for (uint64_t i = 0; i < part_count; i++) {
            length_us += between(guest, 0, spread_us / part_count);
        }
        run(guest, length_us, between(guest, 1, 100) <= disturbed);
    }
    return !judged(guest).has[FOUND_TWO_PEAKS];
}

TEST(work_with_one_hill_is_not_accused)
{
    for_each_seed(is_not_accused);
}
