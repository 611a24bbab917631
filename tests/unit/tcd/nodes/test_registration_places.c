#include "tcd/nodes/registration_places.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <stdlib.h>

struct crowd {
    struct registration_places places;
    struct registration_place all[REGISTRATION_COUNT_MAX + 1];
};

static int setup(void **state)
{
    struct crowd *crowd = calloc(1, sizeof *crowd);

    assert_non_null(crowd);
    registration_places_init(&crowd->places);
    *state = crowd;
    return 0;
}

static int teardown(void **state)
{
    struct crowd *crowd = *state;

    for (size_t i = 0; i < ARRAY_SIZE(crowd->all); i++) {
        registration_place_leave(&crowd->places, &crowd->all[i]);
    }
    registration_places_free(&crowd->places);
    free(crowd);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* Takes the place with this number for a host; false: it was sent away. */
static bool comes_from(struct crowd *crowd, size_t number, const char *host, const char *address)
{
    bool is_in = registration_place_take(&crowd->places, &crowd->all[number]) &&
                 registration_place_name(&crowd->places, &crowd->all[number], host, address);

    if (!is_in) {
        registration_place_leave(&crowd->places, &crowd->all[number]);
    }
    return is_in;
}

static bool comes(struct crowd *crowd, size_t number, const char *host)
{
    char address[32];

    (void)snprintf(address, sizeof address, "192.0.2.1:%zu", 1024 + number);
    return comes_from(crowd, number, host, address);
}

/* Certificates of endorsement keys are no secret. */
TEST(one_who_says_anothers_name_does_not_keep_it_out)
{
    struct crowd *crowd = *state;
    size_t taken = 0;

    while (comes(crowd, taken, "n1")) {
        taken++;
    }
    assert_true(comes_from(crowd, taken, "n1", "[2001:db8::1]:4000"));
}

TEST(one_host_does_not_keep_out_the_others)
{
    struct crowd *crowd = *state;
    size_t taken = 0;

    while (comes(crowd, taken, "greedy")) {
        taken++;
    }
    /* The attempt that counts, and those that broke off before it. */
    assert_int_equal(taken, REGISTRATION_COUNT_OF_HOST_MAX);
    while (taken < REGISTRATION_COUNT_MAX) {
        char name[16];

        (void)snprintf(name, sizeof name, "n%zu", taken);
        assert_true(comes(crowd, taken++, name));
    }
    assert_false(comes(crowd, taken, "late"));
    /* Its own places are free again when it leaves them. */
    registration_place_leave(&crowd->places, &crowd->all[0]);
    assert_true(comes(crowd, 0, "late"));
}
