/* What this machine has for VMs, for the coordinator to place them by. */
#ifndef TCCP_NODEAGENT_RESOURCES_H
#define TCCP_NODEAGENT_RESOURCES_H

#include "nodeagent/launcher/agent_config.h"

#include "lib/base/typed.h"
#include "lib/protocol/types/guest_platform.h"

struct resources {
    uint64_t memory_size; /* bytes that all VMs together may take */
    uint32_t cpu_count;
    char accelerator[16];     /* "kvm", "tcg"; "": not known */
    char cpu_model[64];       /* with family, model and stepping; "": not known */
    unsigned guest_version;   /* the highest that both agent and launcher run */
    enum cpu_level cpu_level; /* the highest */
    bool has_vtpm;
    unsigned firmwares; /* bit n: it has the enum guest_firmware n */
    unsigned network_count;
    char networks[AGENT_NETWORKS_MAX][NAME_LENGTH_MAX + 1];
};

void resources_read(struct resources *ret_resources);

/* Of the machine's memory what VMs may have, bytes: the host, its programs and QEMU itself need
 * some. mib_max: as the launcher says, or 0. Pure. */
uint64_t resources_memory(uint64_t total, uint64_t mib_max);

#endif
