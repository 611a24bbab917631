/*
 * Brings owner lists to the nodes, and takes them back after a recovery or a rollback. A running
 * VM's agent holds its list in memory, and the label of each persistent disk has a copy.
 *
 * Invariant: a list from a node counts only by its own signatures. It has to verify from the launch
 * request or the disk's key grant, and to follow from the table that the state has.
 */
#ifndef TCCP_TCD_OWNER_RECORDS_H
#define TCCP_TCD_OWNER_RECORDS_H

#include "lib/protocol/vm/owner_list.h"
#include "tcd/reconcile/base/context.h"

/* Verifies a list of this VM, given as its boot disk, or of this data disk. Neither is deleted. */
WARN_UNUSED enum status owner_list_admit(const struct registry *registry, const struct disk *disk,
                                         struct view bytes, struct refusal *ret_refusal);

struct owner_records {
    struct reconcile_context *context;
    struct record_map *records;
    struct table orphans; /* The lists of VMs that the state has forgotten. */
};
void owner_records_init(struct owner_records *records, struct reconcile_context *context);
void owner_records_clear(struct owner_records *records);

/* Returns true while a node has yet to be told. */
bool owner_records_reconcile(struct owner_records *records, const struct disk *disk);
/* VmStatus.owners_condition. */
const char *owner_records_condition(const struct owner_records *records, const struct vm *vm);
/* If the VM's node has a list that the state has lost, the next list has to exceed this number.
 * Otherwise it is 0. */
uint64_t owner_records_rival_number(const struct owner_records *records, const struct vm *vm);

void owner_records_receive(struct owner_records *records, const Tccp__VmInventory *inventory);
/* Handles a status from the VM's node. */
void owner_records_compare(struct owner_records *records, const struct vm *vm,
                           const Tccp__GuestStatus *status);

#endif
