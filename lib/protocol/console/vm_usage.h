/* What a VM has used, as its node reports it to an owner (VmUsage in proto/console.proto). */
#ifndef TCCP_PROTOCOL_VM_USAGE_H
#define TCCP_PROTOCOL_VM_USAGE_H

#include "lib/base/bytes.h"

/* The order is that on the wire. Directions are the guest's. */
enum usage_counter {
    USAGE_CPU_MS,    /* of all vCPUs together */
    USAGE_DISK_READ, /* This and the rest are bytes, of all disks or all NICs together. */
    USAGE_DISK_WRITTEN,
    USAGE_NETWORK_RECEIVED,
    USAGE_NETWORK_SENT,
    USAGE_COUNTER_COUNT
};

#define USAGE_UNKNOWN UINT64_MAX

enum {
    USAGE_INTERVAL_MS = 10 * 1000,
    USAGE_SAMPLE_COUNT_MAX = 3600 * 1000 / USAGE_INTERVAL_MS + 1, /* They span an hour. */
};

struct usage_sample {
    uint64_t age_ms;
    uint64_t counters[USAGE_COUNTER_COUNT]; /* totals since QEMU started, or USAGE_UNKNOWN */
};

struct vm_usage {
    unsigned vcpu_count;                                 /* 0: not known */
    size_t sample_count;                                 /* at least 1 */
    struct usage_sample samples[USAGE_SAMPLE_COUNT_MAX]; /* each younger than the one before */
};

/* The caller frees the bytes. */
WARN_UNUSED enum status vm_usage_pack(const struct vm_usage *usage, struct bytes *ret_bytes);
/* STATUS_MALFORMED unless the result is as described above. */
WARN_UNUSED enum status vm_usage_parse(struct view bytes, struct vm_usage *ret_usage);

#endif
