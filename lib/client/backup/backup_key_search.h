/*
 * Finds a VM and its key in its backups, without the coordinator. Failures are reported.
 *
 * Invariant: anyone can name the caller as an owner of a VM, and write its backups into a bucket. A
 * VM is therefore accepted only if the caller has launched it, or has named or confirmed the key
 * that did.
 */
#ifndef TCCP_CLIENT_BACKUP_KEY_SEARCH_H
#define TCCP_CLIENT_BACKUP_KEY_SEARCH_H

#include "lib/client/backup/backup_directories.h"
#include "lib/client/vm/vm_owner.h"

/* The entries are sorted, the oldest first. *ret_vm points into *file, which the caller frees. */
enum exit_code backup_key_find(struct backup_directories *directories,
                               const struct backup_entry *entries, size_t count, struct bytes *file,
                               struct owned_vm *ret_vm);
/* Whether the caller, or the key that the query names, has launched the VM. */
bool backup_launcher_is_known(const struct backup_query *query, const struct owned_vm *vm);
/* is_contested: the VM claims to succeed another one of its name, so --yes is not enough. */
enum exit_code backup_launcher_confirm(const struct backup_query *query, const struct owned_vm *vm,
                                       bool is_contested);

#endif
