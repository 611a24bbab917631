#include "tcd/core/vm/spread.h"

#include "tcd/core/vm/vm_groups.h"
#include "tcd/core/vm/vms.h"

bool spread_holds_node(const struct registry *registry, const struct digest *customer,
                       const char *group, const struct vm *besides, uint64_t node)
{
    for (const struct group_member *member =
             vm_group_first(registry, GROUP_SPREAD, customer, group);
         member; member = member->next) {
        /* The two VMs of a rekey never run together, so they may share a node. */
        const bool is_peer = besides && digest_equal(&member->vm->rekey.peer, &besides->id);

        if (member->vm != besides && !is_peer && vm_holds_node(member->vm, node)) {
            return true;
        }
    }
    return false;
}

enum status spread_check_room(const struct registry *registry, const struct digest *customer,
                              const char *group, struct refusal *ret_refusal)
{
    unsigned count = 0;

    for (const struct group_member *member =
             vm_group_first(registry, GROUP_SPREAD, customer, group);
         member; member = member->next) {
        count++;
    }
    return count < SPREAD_VM_COUNT_MAX
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_LIMIT,
                        "a spread group can have at most %d VMs: name another group",
                        SPREAD_VM_COUNT_MAX);
}
