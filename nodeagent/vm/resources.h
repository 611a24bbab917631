/* What this machine has for VMs, for the coordinator to place them by. */
#ifndef TCCP_NODEAGENT_RESOURCES_H
#define TCCP_NODEAGENT_RESOURCES_H

#include <stdint.h>

struct resources {
    uint64_t memory_size; /* bytes that all VMs together may take */
    uint32_t cpu_count;
    char accelerator[16]; /* "kvm", "tcg"; "": not known */
    char cpu_model[64];   /* with family, model and stepping; "": not known */
};

void resources_read(struct resources *ret_resources);

/* Of the machine's memory what VMs may have, bytes: the host, its programs and QEMU itself need
 * some. mib_max: as the launcher says, or 0. Pure. */
uint64_t resources_memory(uint64_t total, uint64_t mib_max);

#endif
