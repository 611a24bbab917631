#include "cli/ec2/model/instance_types.h"

#include <string.h>

const struct ec2_instance_type ec2_instance_types[] = {
    {"c5.2xlarge", 8, 16384},
    {"c5.4xlarge", 16, 32768},
    {"c5.large", 2, 4096},
    {"c5.xlarge", 4, 8192},
    {"m5.2xlarge", 8, 32768},
    {"m5.4xlarge", 16, 65536},
    {"m5.large", 2, 8192},
    {"m5.xlarge", 4, 16384},
    {"r5.2xlarge", 8, 65536},
    {"r5.4xlarge", 16, 131072},
    {"r5.large", 2, 16384},
    {"r5.xlarge", 4, 32768},
    {"t2.large", 2, 8192},
    {"t2.medium", 2, 4096},
    {"t2.micro", 1, 1024},
    {"t2.nano", 1, 512},
    {"t2.small", 1, 2048},
    {"t3.2xlarge", 8, 32768},
    {"t3.large", 2, 8192},
    {"t3.medium", 2, 4096},
    {"t3.micro", 2, 1024},
    {"t3.nano", 2, 512},
    {"t3.small", 2, 2048},
    {"t3.xlarge", 4, 16384},
    {NULL, 0, 0},
};

const struct ec2_instance_type *ec2_instance_type_find(const char *name)
{
    for (const struct ec2_instance_type *type = ec2_instance_types; type->name; type++) {
        if (strcmp(type->name, name) == 0) {
            return type;
        }
    }
    return NULL;
}

const char *ec2_instance_type_of(const char *recorded, uint32_t vcpu_count, uint64_t memory_size)
{
    const struct ec2_instance_type *type = ec2_instance_type_find(recorded);

    return type && type->vcpu_count == vcpu_count && (uint64_t)type->memory_mib << 20 == memory_size
               ? type->name
               : "tccp.custom";
}
