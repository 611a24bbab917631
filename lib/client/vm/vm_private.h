/* What the coordinator lists of a VM in a private network, as text for people. Pure. */
#ifndef TCCP_CLIENT_VM_PRIVATE_H
#define TCCP_CLIENT_VM_PRIVATE_H

#include "lib/client/vm/vm_find.h"
#include "lib/protocol/net/private_network.h"

static inline struct phrase vm_private_name(const Tccp__VmStatus *vm)
{
    return phrase_of("%s.%s" PRIVATE_DOMAIN_SUFFIX, vm->private_name, vm->private_network);
}

/* Such as "198.18.0.11 db.acme.internal, 2 peers". */
static inline struct phrase vm_private_text(const Tccp__VmStatus *vm)
{
    const unsigned count = vm->private_peer_count;
    const struct phrase state = *vm->private_condition
                                    ? phrase_of("not a member now (%s)", vm->private_condition)
                                    : phrase_of("%u peer%s", count, count == 1 ? "" : "s");

    return phrase_of("%s %s, %s", vm->private_address, vm_private_name(vm).text, state.text);
}

#endif
