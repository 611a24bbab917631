/* Asks the coordinator whether VMs could start after a change, before any of them is stopped. */
#ifndef TCCP_CLIENT_VM_PLAN_H
#define TCCP_CLIENT_VM_PLAN_H

#include "lib/client/vm/vm_owner.h"

/* See PlannedVm in proto/admin.proto. */
struct vm_plan {
    struct digest vm; /* zeroes: a new one */
    struct vm_settings settings;
    uint32_t vcpu_count, added_disk_count;
    uint64_t memory_size, disk_growth;
    bool changes_policy, changes_boot_data, starts, ends_stopped;
};

/* Fails if the changes, in this order, would not fit. Members before release 0.4 cannot tell, which
 * is no failure. */
enum exit_code vm_plans_check(struct client_session *session, const struct vm_plan *plans,
                              size_t count);

/* Warns if the VM could not start with these settings or this size. NULL and 0 mean no change. It
 * does not refuse, because there may be room by the time of the start. */
enum exit_code vm_warn_if_unfit(struct client_session *session, const struct owned_vm *vm,
                                const struct vm_settings *settings, uint32_t vcpu_count,
                                uint64_t memory_size);

#endif
