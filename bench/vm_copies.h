/* The VMs of bench/scale are copies of one real launch. The coordinator (probed_tcd.c) and the
 * simulated nodes (fleet_vms.c) each make their side of them by these rules. */
#ifndef TCCP_BENCH_VM_COPIES_H
#define TCCP_BENCH_VM_COPIES_H

#include "lib/base/sha256.h"

enum { COPIES_PER_NODE = 10, COPY_DISK_SIZE = 1 << 30 };
/* All nodes offer this network. The copies use it only if the original is in a private network. */
#define COPY_NETWORK "lan"

static inline struct digest vm_copy_id(uint64_t registration, uint64_t number)
{
    const uint64_t numbers[] = {registration, number};

    return sha256(VIEW_OF_ARRAY(numbers));
}

#endif
