/* Shows the CPU of a VM or a node, and warns when a guest moves without a check of it. */
#ifndef TCCP_CLI_VM_CPU_H
#define TCCP_CLI_VM_CPU_H

#include "cli/common/output.h"

/* Sets `cpu_vendor` and `cpu_features`, unless the description is empty or invalid. */
void cpu_values_set(struct value *object, ProtobufCBinaryData description);

/* `done` is the answer to a migration or a resume of the VM. The warning ignores --quiet. */
void vm_cpu_warn_if_unchecked(const struct cli *cli, const char *name, const Tccp__Done *done);

#endif
