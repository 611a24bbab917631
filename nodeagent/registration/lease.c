#include "nodeagent/registration/lease.h"

void lease_extend(struct lease *lease, uint64_t sent_ms, uint64_t lease_ms, uint64_t length_max_ms)
{
    uint64_t length_ms = lease_ms < length_max_ms ? lease_ms : length_max_ms;
    uint64_t deadline_ms = sent_ms + length_ms;

    lease->length_ms = length_ms;
    if (deadline_ms > lease->deadline_ms) {
        lease->deadline_ms = deadline_ms;
    }
}

bool lease_is_live(const struct lease *lease, uint64_t now_ms)
{
    return now_ms < lease->deadline_ms;
}

uint64_t lease_left_ms(const struct lease *lease, uint64_t now_ms)
{
    return lease_is_live(lease, now_ms) ? lease->deadline_ms - now_ms : 0;
}

uint64_t lease_patience_ms(const struct lease *lease, uint64_t now_ms)
{
    const uint64_t left_ms = lease_left_ms(lease, now_ms), reserve_ms = lease->length_ms / 3,
                   least_ms = lease->length_ms / 10;
    uint64_t patience_ms = left_ms / 3;

    if (left_ms > reserve_ms && left_ms - reserve_ms > patience_ms) {
        patience_ms = left_ms - reserve_ms;
    }
    return patience_ms > least_ms ? patience_ms : least_ms;
}
