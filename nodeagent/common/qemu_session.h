/* The agent's connection to one VM's QEMU. The VM's entry opens and closes it; the disks, the
 * health checker and the migrator only read this struct, and never keep a copy of the handle. */
#ifndef TCCP_NODEAGENT_QEMU_SESSION_H
#define TCCP_NODEAGENT_QEMU_SESSION_H

#include "nodeagent/qemu/vm.h"

struct qemu_session {
    struct vm_handle *handle; /* NULL before it is opened, and once the VM is ending */
    bool is_ready;            /* QEMU accepts commands from this agent */
};

#endif
