/*
 * Lists, creates, attaches, detaches and deletes data disks.
 *
 * Invariants:
 * - The key of a disk leaves this process only sealed, to its owners or to one of their VMs.
 * - A disk is deleted by its id, so another disk that has got its name is safe.
 */
#ifndef TCCP_CLIENT_DATA_DISK_H
#define TCCP_CLIENT_DATA_DISK_H

#include "lib/client/disk/disk_find.h"
#include "lib/client/vm/vm_goal.h"

/* Visits the data disks within the caller's name scope, once all of them have arrived. */
enum exit_code client_disk_list(struct client_session *session, bool includes_removed,
                                void (*visit)(void *argument, const struct name_scope *scope,
                                              const Tccp__LastingDisk *disk),
                                void *argument);

/* Pass it zeroed, and free it even after a failure. */
struct attach_result {
    struct vm_result change;
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    struct digest id;
    uint64_t size; /* bytes */
    bool has_new_owners;
    /* These are meaningful only if the change has a response. */
    bool vm_has_ended, guest_has_it;
    char restore[NAME_LENGTH_MAX + 1]; /* the snapshot that the disk is to go back to, or "" */
};
/* Warns of a pending restore, and says how to cancel it. */
void attach_result_warn(const struct client_context *client, const struct vm_target *target,
                        const struct attach_result *attachment);
void attach_result_free(struct attach_result *attachment);
DEFINE_OWN_VALUE(attach_result, attach_result_free)

struct attach_options {
    bool accepts_rollback;
    /* The caller knows that the VM and the disk belong to one team. The disk then counts for the
     * VM's first owner. */
    bool accepts_other_first_owner;
};

/* These first wait for a start or a stop that is in progress. `word` is the disk's name or id. */
enum exit_code client_disk_add(struct client_session *session, const struct vm_target *target,
                               const char *name, uint64_t size, struct attach_result *attachment);
enum exit_code client_disk_attach(struct client_session *session, const struct vm_target *target,
                                  const char *word, struct attach_options options,
                                  struct attach_result *attachment);
/* A running guest has grace_ms to release the disk, and this always waits for the outcome. With 0,
 * a running VM is refused. */
enum exit_code client_disk_detach(struct client_session *session, const struct vm_target *target,
                                  const char *name, uint64_t grace_ms, struct vm_result *result);

/* disk_look_up() for a deletion: it refuses a disk that is attached. */
enum exit_code disk_look_up_detached(struct client_session *session, const char *word,
                                     Tccp__AdminResponse **ret_listing,
                                     const Tccp__LastingDisk **ret_disk);
/* Deletes it with its snapshots; see disk_is_kept(). The response holds Done. */
enum exit_code client_disk_remove(struct client_session *session, const Tccp__LastingDisk *disk,
                                  bool erases_now, Tccp__AdminResponse **ret_response);

#endif
