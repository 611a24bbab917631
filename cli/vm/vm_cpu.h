/* Shows the CPU of a VM or a node. */
#ifndef TCCP_CLI_VM_CPU_H
#define TCCP_CLI_VM_CPU_H

#include "cli/common/output.h"

/* Sets `cpu_vendor` and `cpu_features`, unless the description is empty or invalid. */
void cpu_values_set(struct value *object, ProtobufCBinaryData description);

#endif
