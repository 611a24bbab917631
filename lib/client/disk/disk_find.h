/* Which disk is meant. Failures are reported. */
#ifndef TCCP_CLIENT_DISK_FIND_H
#define TCCP_CLIENT_DISK_FIND_H

#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/vm_find.h"

/* The VM's data disk of that name, or its persistent boot disk if the name is NULL. */
enum exit_code vm_disk_choose(const struct client_context *client, const char *what,
                              const Tccp__VmStatus *vm, const char *name,
                              struct listed_disk *ret_disk);
/* Its data disk of that name. */
enum exit_code vm_disk_named(const struct client_context *client, const Tccp__VmStatus *vm,
                             const char *name, struct listed_disk *ret_disk);
/* For who waits: the same disk in a later answer. It is a failure that the VM has it no more. */
enum exit_code vm_disk_again(const struct client_context *client, const struct listed_disk *disk,
                             const Tccp__VmStatus *vm, struct listed_disk *ret_disk);

/* A usage error unless it is a valid name for a data disk. `what`: "DISK". */
enum exit_code disk_name_check(const struct client_context *client, const char *what,
                               const char *name);

/* Data disks that the caller may see: all, or those that the word may name. */
enum exit_code disks_ask(struct client_session *session, const char *word,
                         Tccp__AdminResponse **ret_response);
/* The one that a name, or the beginning of an id, means: among those of the VM's first owner, or
 * without a VM within the caller's name scope. *ret_disk points into *ret_response, which the
 * caller frees in either case. */
enum exit_code disk_look_up(struct client_session *session, const char *word,
                            const Tccp__VmStatus *vm, Tccp__AdminResponse **ret_response,
                            const Tccp__LastingDisk **ret_disk);

static inline struct listed_owner disk_listed_owner(const Tccp__LastingDisk *disk)
{
    return (struct listed_owner){protobuf_view(disk->customer), disk->customer_name};
}

/* Reports a VM whose disk does not last. Members of earlier releases list none that does, so they
 * are never asked what they do not know. */
enum exit_code vm_lasting_check(const struct client_context *client, const char *what,
                                const Tccp__VmStatus *vm);

#endif
