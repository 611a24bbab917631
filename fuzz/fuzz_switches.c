/* A ring of perf's records, behind two bytes that say where it is read from, and what the judgement
 * makes of any order of switches. */
#include "nodeagent/health/switch_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_of((struct view){data, size});
    uint64_t tail = reader_u16(&reader), record_count = 0, interval_count = 0;
    const struct view ring = reader_rest(&reader);
    const uint64_t head = tail + ring.size;
    struct health_findings findings = {0};
    struct run_intervals cpus[2] = {0};
    struct switch_record record;

    while (switch_record_parse(ring, tail, head, &record) == STATUS_OK) {
        ASSERT(record.size > 0 && record.size <= head - tail);
        tail += record.size;
        if (record.kind != SWITCH_NONE) {
            run_intervals_take(&cpus[record.thread % 2], record.kind, record.at_ns);
            record_count++;
        }
    }
    for (unsigned bin = 0; bin <= INTERVAL_BIN_COUNT; bin++) {
        interval_count += cpus[0].bins[bin] + cpus[1].bins[bin];
    }
    run_intervals_judge(cpus, 2, false, &findings);
    ASSERT(2 * interval_count <= record_count);
    ASSERT(!findings.has[FOUND_TWO_PEAKS] || interval_count >= INTERVAL_COUNT_MIN);
    return 0;
}
