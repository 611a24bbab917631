/* What people are told about a VM's lasting disk, from what the coordinator lists. Pure. */
#ifndef TCCP_CLI_VM_DISK_TEXT_H
#define TCCP_CLI_VM_DISK_TEXT_H

#include "lib/base/refusal.h"
#include "lib/protocol/disk_state.h"

#include "proto/admin.pb-c.h"

struct disk_text {
    char text[640];
};

/* Why its node did not take the disk at the last start. False: it was not refused. */
bool vm_disk_refusal(const Tccp__VmStatus *vm, struct refusal *ret_refusal);

/* In the place of its detail: what is going on, why, and the next command. False: there is nothing
 * to say of its disk. */
bool vm_disk_remark(const Tccp__VmStatus *vm, struct disk_text *ret_remark);

/* "write 17 of generation 3, closed, chain 0123abcd" */
struct disk_text disk_state_show(const struct disk_state *state);
/* What an owner gives up, or has to believe, who goes on from the found state. Sentences.
 * refused_as: how its node refused the files. */
struct disk_text disk_accept_price(const struct disk_state *remembered,
                                   const struct disk_state *found, enum refusal_code refused_as);
/* "1.5G of 3G". */
struct disk_text disk_copying_show(uint64_t copied_size, uint64_t size);

#endif
