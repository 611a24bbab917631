/*
 * Stops, suspends and reboots guests, updates their firewalls and disks, and keeps their status.
 *
 * Invariants:
 * - A command is repeated until the state, or the guest's status, shows that it was carried out.
 * - A status counts only if it comes from the VM's owner and is about the current run.
 */
#ifndef TCCP_TCD_GUEST_CONTROL_H
#define TCCP_TCD_GUEST_CONTROL_H

#include "tcd/reconcile/base/context.h"

/* Why a guest that counts as running makes no progress. */
struct run_condition {
    const char *name; /* VmStatus.run_condition */
    const char *detail;
};

/* The pointers in these two are valid until the next message from a node is handled. */
struct guest_condition {
    bool is_allow_pending;           /* Its node has not confirmed the VM's firewall yet. */
    uint64_t panicked_at_s;          /* since its last start; 0: it did not */
    const char *problem;             /* with its NICs; "": none */
    const char *boot;                /* VmStatus.boot_condition; NULL: none */
    const struct run_condition *run; /* NULL: none */
    const char *owners;              /* VmStatus.owners_condition */
    uint64_t rival_owner_number;     /* see owner_records_rival_number() */
    struct view last_words;          /* sealed under K_VM */
};

struct disk_in_guest {
    uint64_t size;       /* bytes; 0: not known, or the guest does not have it yet */
    const char *problem; /* why the guest waits for it; "": it does not */
};

struct guest_control *guest_control_new(struct reconcile_context *context);
void guest_control_clear(struct guest_control *guests);
/* Restores the firewalls and owner lists that a recovery has lost. */
void guest_control_receive_labels(struct guest_control *guests, const struct node *node,
                                  const Tccp__VmInventory *inventory);
/* Sends any outstanding reboot, firewall or disk change. Returns true while there is one. */
bool guest_control_reconcile(struct guest_control *guests, const struct vm *vm);
/* The same for the owner list of a VM, given as its boot disk, or of a data disk. */
bool guest_control_reconcile_owners(struct guest_control *guests, const struct disk *disk);
/* These carry out PENDING_STOP and PENDING_SUSPEND. */
void guest_control_stop(struct guest_control *guests, const struct vm *vm, const struct node *node);
void guest_control_suspend(struct guest_control *guests, const struct vm *vm,
                           const struct node *node);
/* Handles a GuestStatus message. */
void guest_control_receive(struct guest_control *guests, const struct node *node,
                           struct view message);

struct guest_condition guest_control_condition(const struct guest_control *guests,
                                               const struct vm *vm);
struct disk_in_guest guest_control_disk(const struct guest_control *guests,
                                        const struct disk *disk);

#endif
