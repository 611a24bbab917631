/*
 * Changes who owns VMs and data disks. Each has a list of its own, so a change takes several
 * requests.
 *
 * Invariants:
 * - When one VM is changed, its attached disks get the owners before the VM does. So the caller can
 *   finish an interrupted change by repeating it, even one that removes the caller.
 * - A change reads the disks after it has written the VM, and an attachment reads the VM after it
 *   has attached the disk. If the two overlap, at least one of them sees the other.
 */
#ifndef TCCP_CLIENT_OWNER_CHANGE_H
#define TCCP_CLIENT_OWNER_CHANGE_H

#include "lib/client/vm/owner_draft.h"

/* What a change has done to one VM or data disk. */
struct owner_outcome {
    bool is_disk;
    const char *name;
    struct view id;
    bool has_lost_admin; /* Somebody who knows its key is no administrator any more. */
};

struct owner_job {
    struct client_session *session;
    bool accepts_other_owners; /* as in struct owned_vm */
    void (*on_changed)(void *argument, const struct owner_outcome *outcome); /* may be NULL */
    void *argument;
    /* Takes the place of owner_draft_send() for a VM. May be NULL. */
    enum exit_code (*send_to_vm)(const struct owner_job *job, const struct owned_vm *vm,
                                 const struct owner_draft *draft);
    bool replaces_key; /* The caller's new key is going to get the account. */
};

/* Gives the draft's owners to the VM and its attached disks, and waits for the VM's node. */
enum exit_code owners_change_vm(const struct owner_job *job, const struct owned_vm *vm,
                                const struct owner_draft *draft);
/* Gives the draft's owners to one data disk. */
enum exit_code owners_change_disk(const struct owner_job *job, const struct owned_vm *vm,
                                  struct view id, const struct owner_draft *draft);

/*
 * Removes a key from every VM and disk that the caller administers. With `successor`, a public key,
 * that takes its place. A failure with one of them is reported, and the others are still changed.
 */
enum exit_code owners_sweep(const struct owner_job *job, const struct digest *key_id,
                            struct view successor);

/* Hands in every list that this machine remembers and the coordinator lacks. */
enum exit_code owners_restore(const struct owner_job *job);

#endif
