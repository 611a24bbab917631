/* What people are told about persistent disks, from what the coordinator lists. Pure. */
#ifndef TCCP_CLIENT_VM_DISK_TEXT_H
#define TCCP_CLIENT_VM_DISK_TEXT_H

#include "lib/base/refusal.h"
#include "lib/client/base/context.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/protocol/types/disk_state.h"

/* Why its node did not take the disk at the last start. False: it was not refused. */
bool disk_refusal(const struct listed_disk *disk, struct refusal *ret_refusal);
/* What to do about that. */
struct phrase disk_refusal_hint(const struct listed_disk *disk, enum refusal_code code);

/* What is going on, why, and the next command. False: there is nothing to say. */
bool disk_remark(const struct listed_disk *disk, struct phrase *ret_remark);
/* The same in the place of a VM's detail, of that of its disks which matters most. */
bool vm_disk_remark(const Tccp__VmStatus *vm, struct phrase *ret_remark);

/* "write 17 of generation 3, closed, chain 0123abcd" */
struct phrase disk_state_show(const struct disk_state *state);
/* What an owner gives up, or has to believe, who goes on from the found state. Sentences.
 * refused_as: how its node refused the files. */
struct phrase disk_accept_price(const struct disk_state *remembered, const struct disk_state *found,
                                enum refusal_code refused_as);
/* "1.5G of 3G". */
struct phrase disk_copying_show(uint64_t copied_size, uint64_t size);

#endif
