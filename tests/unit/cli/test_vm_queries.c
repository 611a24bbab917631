/* What the client makes of a node's answers about usage and screens. */
#include "lib/client/vm/usage_rates.h"
#include "lib/protocol/console/screenshot.h"

#include "tests/support/base/hex.h"
#include "tests/support/base/test.h"

TEST(rates_weigh_each_span_by_its_length_and_skip_what_is_not_known)
{
    const struct vm_usage usage = {2,
                                   4,
                                   {
                                       {40000, {0, 100, USAGE_UNKNOWN, 50, USAGE_UNKNOWN}},
                                       {10000, {3000, 400, 0, 20, USAGE_UNKNOWN}},
                                       {5000, {13000, USAGE_UNKNOWN, 500, 20, USAGE_UNKNOWN}},
                                       {0, {14000, 900, 1500, 70, USAGE_UNKNOWN}},
                                   }};
    const struct usage_summary expected[USAGE_COUNTER_COUNT] = {
        {200, 350, 2000, 14000},
        {USAGE_UNKNOWN, 10, 10, 900},
        {200, 150, 200, 1500},
        {10, 5, 10, 70},
        {USAGE_UNKNOWN, USAGE_UNKNOWN, USAGE_UNKNOWN, USAGE_UNKNOWN},
    };

    for (enum usage_counter counter = 0; counter < USAGE_COUNTER_COUNT; counter++) {
        const struct usage_summary summary = usage_summarize(&usage, counter);

        assert_memory_equal(&summary, &expected[counter], sizeof summary);
    }
    assert_int_equal(usage_period_s(&usage), 40);
    assert_string_equal(usage_rate_show(&usage, USAGE_CPU_MS, 350).text, "17.5%");
    assert_string_equal(usage_rate_show(&usage, USAGE_CPU_MS, 2010).text, "100.0%");
    assert_string_equal(usage_rate_show(&usage, USAGE_DISK_READ, 1536).text, "1.5K/s");
    assert_string_equal(usage_rate_show(&usage, USAGE_DISK_READ, 0).text, "0B/s");
    assert_string_equal(usage_rate_show(&usage, USAGE_DISK_READ, USAGE_UNKNOWN).text, "-");
    assert_string_equal(usage_time_show(252).text, "4m12s");
    assert_string_equal(usage_time_show(11230).text, "3h07m");
}

static enum status usage_status(const char *hex, struct vm_usage *ret_usage)
{
    OWN_HEX(bytes, hex);

    return vm_usage_parse(bytes_view(&bytes), ret_usage);
}

TEST(usage_needs_samples_in_order_but_may_have_other_counters)
{
    struct vm_usage usage;

    assert_status(usage_status("0801", &usage), STATUS_MALFORMED);
    assert_status(usage_status("1202080512020805", &usage), STATUS_MALFORMED);
    assert_ok(usage_status("1205080512010712081206010203040506", &usage));
    assert_int_equal(usage.samples[0].counters[USAGE_CPU_MS], 7);
    assert_true(usage.samples[0].counters[USAGE_DISK_READ] == USAGE_UNKNOWN);
    assert_int_equal(usage.samples[1].counters[USAGE_NETWORK_SENT], 5);
}

TEST(a_whole_hour_of_the_largest_numbers_fits_into_an_answer)
{
    struct vm_usage usage = {.sample_count = USAGE_SAMPLE_COUNT_MAX}, parsed;
    OWN(bytes) struct bytes packed = {0};

    memset(usage.samples, 0xff, sizeof usage.samples);
    for (size_t i = 0; i < usage.sample_count; i++) {
        usage.samples[i].age_ms -= i;
    }
    assert_ok(vm_usage_pack(&usage, &packed));
    assert_ok(vm_usage_parse(bytes_view(&packed), &parsed));
    assert_memory_equal(parsed.samples, usage.samples, sizeof usage.samples);
}

#define PNG_HEAD(size) "89504e470d0a1a0a0000000d49484452" size "080200000000000000"
#define PNG_END "0000000049454e44ae426082"

static enum status png_status(const char *hex, struct screenshot_size *ret_size)
{
    OWN_HEX(bytes, hex);

    return screenshot_parse(bytes_view(&bytes), ret_size);
}

TEST(a_screenshot_is_one_whole_png_of_a_bounded_size)
{
    static const char *const wrong[] = {
        "",
        "00" PNG_HEAD("000002d000000190") PNG_END,
        PNG_HEAD("000002d000000190"),
        PNG_HEAD("000002d000000190") PNG_END "00",
        PNG_HEAD("0000000000000190") PNG_END,
        PNG_HEAD("0001000000010000") PNG_END,
    };
    struct screenshot_size size;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(png_status(wrong[i], &size), STATUS_MALFORMED);
    }
    assert_ok(png_status(PNG_HEAD("000002d000000190") PNG_END, &size));
    assert_int_equal(size.width, 720);
    assert_int_equal(size.height, 400);
}
