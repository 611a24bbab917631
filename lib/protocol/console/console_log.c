#include "lib/protocol/console/console_log.h"

#include "lib/base/arithmetic.h"

#include <stdatomic.h>
#include <string.h>

/* Far from where sums of offsets overflow, and beyond what a serial line ever carries. */
#define OFFSET_MAX (UINT64_MAX / 2)

/* The next agent finds these in the order in which they stand in the code. */
static void store(uint64_t *field, uint64_t value)
{
    atomic_signal_fence(memory_order_seq_cst);
    *field = value;
    atomic_signal_fence(memory_order_seq_cst);
}

uint64_t console_log_begin(const struct console_log *log)
{
    const uint64_t oldest = log->end - min_u64(log->end, CONSOLE_LOG_SIZE);

    return log->floor > oldest ? min_u64(log->floor, log->end) : oldest;
}

struct view console_log_view(const struct console_log *log, uint64_t offset, size_t size_max)
{
    const size_t at = offset % CONSOLE_LOG_SIZE;

    if (offset < console_log_begin(log) || offset >= log->end) {
        return (struct view){0};
    }
    return (struct view){log->ring + at,
                         min_u64(size_max, min_u64(log->end - offset, CONSOLE_LOG_SIZE - at))};
}

uint64_t console_log_tail(const struct console_log *log, uint64_t count)
{
    const uint64_t begin = console_log_begin(log);
    uint64_t offset = log->end;

    if (count >= CONSOLE_LOG_SIZE) {
        return begin;
    }
    while (count > 0 && offset > begin) {
        offset--;
        count -= offset == begin || log->ring[(offset - 1) % CONSOLE_LOG_SIZE] == '\n';
    }
    return offset;
}

uint8_t *console_log_room(struct console_log *log, size_t *ret_size)
{
    const size_t at = log->end % CONSOLE_LOG_SIZE;

    *ret_size = CONSOLE_LOG_SIZE - at;
    return log->ring + at;
}

void console_log_await(struct console_log *log, uint64_t generation)
{
    ASSERT(generation != 0);
    store(&log->awaited, generation);
    store(&log->end, 0);
    store(&log->floor, 0);
}

static void append(struct console_log *log, struct view data)
{
    while (data.size > 0) {
        size_t size;
        uint8_t *room = console_log_room(log, &size);

        size = min_u64(size, data.size);
        if (log->end + size > log->floor + CONSOLE_LOG_SIZE) {
            store(&log->floor, log->end + size - CONSOLE_LOG_SIZE);
        }
        memcpy(room, data.data, size);
        store(&log->end, log->end + size);
        data = (struct view){data.data + size, data.size - size};
    }
}

enum status console_log_receive(struct console_log *log, uint64_t branch, uint64_t seam,
                                uint64_t offset, struct view data, bool is_last)
{
    if (log->awaited == 0 || branch >= log->awaited || offset < log->end || offset > OFFSET_MAX ||
        seam > OFFSET_MAX) {
        return STATUS_MALFORMED;
    }
    store(&log->seam, seam);
    store(&log->branch, branch);
    if (offset > log->end) {
        store(&log->floor, offset);
        store(&log->end, offset);
    }
    append(log, data);
    if (is_last) {
        store(&log->awaited, 0);
    }
    return STATUS_OK;
}

void console_log_give_up(struct console_log *log)
{
    if (log->awaited != 0) {
        store(&log->seam, log->end);
        store(&log->branch, log->awaited);
        store(&log->awaited, 0);
    }
}
