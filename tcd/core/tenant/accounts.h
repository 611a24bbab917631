/*
 * What each customer's VMs and second disks take, and the names that they have. It follows from
 * them, is kept up to date as they change, and is in no snapshot. A VM counts for its customer,
 * whoever holds its second key.
 */
#ifndef TCCP_CORE_ACCOUNTS_H
#define TCCP_CORE_ACCOUNTS_H

#include "tcd/core/registry.h"

/* The records that stay after a VM was deleted or a data disk was removed. */
enum tombstone_kind { TOMBSTONE_VM, TOMBSTONE_DISK, TOMBSTONE_KIND_COUNT };

/* Of a key that has VMs or disks. Memory and vCPUs count unless a VM is stopped: one that is lost
 * may come back by itself. The others count until it is deleted. */
struct account {
    struct digest customer;
    uint64_t used[BOUND_COUNT];
    uint64_t request_excess_size, last_words_size;
    unsigned second_disk_count;
    unsigned tombstone_counts[TOMBSTONE_KIND_COUNT];
};
/* All zeroes where the key has neither. */
struct account registry_account(const struct registry *registry, const struct digest *customer);

/* --- internal to the core --- */

struct owned_name {
    struct digest customer;
    struct core_name name;
};

struct name_use {
    struct owned_name key;
    unsigned count; /* VMs from before LEVEL_GUESTS may share one */
};

/* Around every change of what is counted. */
void account_add(struct registry *registry, const struct vm *vm);
void account_remove(struct registry *registry, const struct vm *vm);
void account_add_disk(struct registry *registry, struct disk *disk);
void account_remove_disk(struct registry *registry, const struct disk *disk);
void account_add_tombstone(struct registry *registry, const struct digest *customer,
                           enum tombstone_kind kind);
void account_remove_tombstone(struct registry *registry, const struct digest *customer,
                              enum tombstone_kind kind);

/*
 * Tombstones count against the limits of the whole state, and no quota covers them. So a customer
 * may create another VM or data disk only while its tombstones of that kind are at most a quarter
 * of the records that are still free. Churn then blocks the customer who causes it, and nobody
 * else.
 */
WARN_UNUSED enum status account_check_tombstones(const struct registry *registry,
                                                 const struct digest *customer,
                                                 enum tombstone_kind kind,
                                                 struct refusal *ret_refusal);

/* Its name is free, and the state has room for its request. */
WARN_UNUSED enum status account_check_launch(const struct registry *registry,
                                             const struct command *launch,
                                             struct refusal *ret_refusal);
/* The same for a policy change, which counts as a part of the request. */
WARN_UNUSED enum status account_check_change(const struct registry *registry, const struct vm *vm,
                                             const struct new_policy *change,
                                             struct refusal *ret_refusal);
/* The same for an owner list of this size. */
WARN_UNUSED enum status account_check_owner_list(const struct registry *registry,
                                                 const struct disk *disk, size_t size,
                                                 struct refusal *ret_refusal);
bool account_has_room_for_last_words(const struct registry *registry, const struct vm *vm,
                                     size_t size);

#endif
