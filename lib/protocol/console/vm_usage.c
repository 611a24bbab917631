#include "lib/protocol/console/vm_usage.h"

#include "lib/base/message.h"

#include "proto/console.pb-c.h"

#include <string.h>

/* This leaves room for counters of later releases. */
enum { USAGE_SIZE_MAX = 128 * 1024 };

enum status vm_usage_pack(const struct vm_usage *usage, struct bytes *ret_bytes)
{
    Tccp__UsageSample samples[USAGE_SAMPLE_COUNT_MAX], *pointers[USAGE_SAMPLE_COUNT_MAX];
    uint64_t counters[USAGE_SAMPLE_COUNT_MAX][USAGE_COUNTER_COUNT]; /* protobuf-c has no const. */
    Tccp__VmUsage wire = TCCP__VM_USAGE__INIT;

    ASSERT(usage->sample_count <= USAGE_SAMPLE_COUNT_MAX);
    for (size_t i = 0; i < usage->sample_count; i++) {
        tccp__usage_sample__init(&samples[i]);
        samples[i].age_ms = usage->samples[i].age_ms;
        samples[i].n_counters = USAGE_COUNTER_COUNT;
        samples[i].counters = memcpy(counters[i], usage->samples[i].counters, sizeof counters[i]);
        pointers[i] = &samples[i];
    }
    wire.vcpu_count = usage->vcpu_count;
    wire.n_samples = usage->sample_count;
    wire.samples = pointers;
    return protobuf_pack(&wire.base, USAGE_SIZE_MAX, ret_bytes);
}

enum status vm_usage_parse(struct view bytes, struct vm_usage *ret_usage)
{
    OWN(message)
    Tccp__VmUsage *wire =
        (Tccp__VmUsage *)protobuf_unpack(&tccp__vm_usage__descriptor, bytes, USAGE_SIZE_MAX);

    if (!wire || wire->n_samples == 0 || wire->n_samples > USAGE_SAMPLE_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    ret_usage->vcpu_count = wire->vcpu_count;
    ret_usage->sample_count = wire->n_samples;
    for (size_t i = 0; i < wire->n_samples; i++) {
        const Tccp__UsageSample *sample = wire->samples[i];

        if (i > 0 && sample->age_ms >= wire->samples[i - 1]->age_ms) {
            return STATUS_MALFORMED;
        }
        ret_usage->samples[i].age_ms = sample->age_ms;
        for (size_t k = 0; k < USAGE_COUNTER_COUNT; k++) {
            ret_usage->samples[i].counters[k] =
                k < sample->n_counters ? sample->counters[k] : USAGE_UNKNOWN;
        }
    }
    return STATUS_OK;
}
