#include "nodeagent/health/switch_record.h"

#include <linux/perf_event.h>
#include <string.h>

/* A switch has a header, the other thread's two ids, this one's, and the time. */
enum { HEADER_SIZE = 8, SWITCH_SIZE = HEADER_SIZE + 8 + 8 + 8 };

static struct view unwrapped(struct view ring, uint64_t tail, uint8_t room[SWITCH_SIZE])
{
    const size_t at = tail % ring.size, rest = ring.size - at;

    if (rest >= SWITCH_SIZE) {
        return (struct view){ring.data + at, SWITCH_SIZE};
    }
    memcpy(room, ring.data + at, rest);
    memcpy(room + rest, ring.data, SWITCH_SIZE - rest);
    return (struct view){room, SWITCH_SIZE};
}

static enum thread_switch kind_of(uint16_t flags)
{
    if (!(flags & PERF_RECORD_MISC_SWITCH_OUT)) {
        return SWITCH_IN;
    }
    return flags & PERF_RECORD_MISC_SWITCH_OUT_PREEMPT ? SWITCH_PREEMPTED : SWITCH_ASLEEP;
}

enum status switch_record_parse(struct view ring, uint64_t tail, uint64_t head,
                                struct switch_record *ret_record)
{
    struct switch_record record = {0};
    uint8_t room[SWITCH_SIZE];
    struct reader reader;
    uint32_t type;
    uint16_t flags;

    if (ring.size < SWITCH_SIZE || head - tail > ring.size) {
        return STATUS_MALFORMED;
    }
    reader = reader_of(unwrapped(ring, tail, room));
    type = reader_u32_le(&reader);
    flags = reader_u16_le(&reader);
    record.size = reader_u16_le(&reader);
    reader_require(&reader, record.size >= HEADER_SIZE && record.size <= head - tail);
    if (type == PERF_RECORD_SWITCH_CPU_WIDE) {
        reader_require(&reader, record.size == SWITCH_SIZE);
        (void)reader_view(&reader, 3 * sizeof(uint32_t));
        record.kind = kind_of(flags);
        record.thread = reader_u32_le(&reader);
        record.at_ns = reader_u64_le(&reader);
    }
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    *ret_record = record;
    return STATUS_OK;
}
