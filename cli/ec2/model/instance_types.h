/* The instance types. Each stands only for a number of vCPUs and a size of memory. Pure. */
#ifndef TCCP_CLI_EC2_INSTANCE_TYPES_H
#define TCCP_CLI_EC2_INSTANCE_TYPES_H

#include <stdint.h>

#define EC2_DEFAULT_TYPE "t3.small"

struct ec2_instance_type {
    const char *name;
    uint32_t vcpu_count, memory_mib;
};
/* Sorted by name. A row without a name ends it. */
extern const struct ec2_instance_type ec2_instance_types[];

/* NULL if there is none. */
const struct ec2_instance_type *ec2_instance_type_find(const char *name);
/* The name for a VM of this size: `recorded` if it fits, or else "tccp.custom". */
const char *ec2_instance_type_of(const char *recorded, uint32_t vcpu_count, uint64_t memory_size);

#endif
