#include "tests/support/base/test.h"

#include "nodeagent/health/switch_record.h"

#include <linux/perf_event.h>

enum { RING_SIZE = 64, OUT = PERF_RECORD_MISC_SWITCH_OUT };

/* Thread 22 of process 21, at 0x0102030405060708 ns; `size` bytes, of which `there` are written. */
static enum status parse(uint64_t tail, struct perf_event_header header, uint64_t there,
                         struct switch_record *ret_record)
{
    const struct {
        struct perf_event_header header;
        uint32_t ids[4];
        uint64_t at_ns;
    } record = {header, {11, 12, 21, 22}, 0x0102030405060708};
    uint8_t ring[RING_SIZE] = {0};

    for (size_t i = 0; i < sizeof record; i++) {
        ring[(tail + i) % RING_SIZE] = ((const uint8_t *)&record)[i];
    }
    return switch_record_parse(VIEW_OF_ARRAY(ring), tail, tail + there, ret_record);
}

static struct perf_event_header a_switch(uint16_t flags, uint16_t size)
{
    return (struct perf_event_header){PERF_RECORD_SWITCH_CPU_WIDE, flags, size};
}

TEST(a_record_that_is_empty_cut_overwritten_or_of_another_size_is_malformed)
{
    struct switch_record record;

    assert_status(parse(0, (struct perf_event_header){PERF_RECORD_LOST, 0, 0}, 32, &record),
                  STATUS_MALFORMED);
    assert_status(parse(0, a_switch(0, 32), 24, &record), STATUS_MALFORMED);
    assert_status(parse(0, a_switch(0, 32), RING_SIZE + 8, &record), STATUS_MALFORMED);
    assert_status(parse(0, a_switch(0, 24), 32, &record), STATUS_MALFORMED);
    assert_status(switch_record_parse((struct view){0}, 0, 0, &record), STATUS_MALFORMED);
}

TEST(a_switch_is_read_wherever_the_ring_ends)
{
    struct switch_record record;

    for (uint64_t tail = -UINT64_C(128); tail != 128; tail += 8) {
        assert_ok(parse(tail, a_switch(0, 32), 32, &record));
        assert_true(record.size == 32 && record.kind == SWITCH_IN && record.thread == 22);
        assert_int_equal(record.at_ns, 0x0102030405060708);
    }
}

TEST(a_preemption_is_told_from_a_sleep_and_other_records_are_passed)
{
    struct switch_record record;

    assert_ok(parse(0, a_switch(OUT, 32), 32, &record));
    assert_int_equal(record.kind, SWITCH_ASLEEP);
    assert_ok(parse(0, a_switch(OUT | PERF_RECORD_MISC_SWITCH_OUT_PREEMPT, 32), 32, &record));
    assert_int_equal(record.kind, SWITCH_PREEMPTED);
    assert_ok(parse(0, (struct perf_event_header){PERF_RECORD_LOST, 0, 40}, 64, &record));
    assert_true(record.size == 40 && record.kind == SWITCH_NONE && record.at_ns == 0);
}
