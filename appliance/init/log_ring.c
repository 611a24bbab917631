#include "appliance/init/log_ring.h"

#include <sys/param.h>

static void byte_add(struct log_ring *ring, uint8_t byte)
{
    if (ring->end - ring->start == LOG_RING_SIZE) {
        while (ring->data[ring->start++ % LOG_RING_SIZE] != '\n') {
        }
    }
    ring->data[ring->end++ % LOG_RING_SIZE] = byte;
}

static void text_add(struct log_ring *ring, struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        byte_add(ring, text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
}

void log_ring_add(struct log_ring *ring, const char *program, struct view line)
{
    ASSERT(line.size < LOG_RING_SIZE / 2);
    text_add(ring, view_string(program));
    text_add(ring, view_string(": "));
    text_add(ring, line);
    byte_add(ring, '\n');
}

struct view log_ring_peek(const struct log_ring *ring, uint64_t *position)
{
    size_t offset;

    if (*position < ring->start || *position > ring->end) {
        *position = ring->start;
    }
    offset = *position % LOG_RING_SIZE;
    return (struct view){ring->data + offset, MIN(ring->end - *position, LOG_RING_SIZE - offset)};
}
