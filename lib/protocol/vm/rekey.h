/*
 * The steps and phases in which `vm rekey` replaces a VM by its successor, a copy with new keys
 * (ADR 208). Their numbers are sent and stored.
 */
#ifndef TCCP_PROTOCOL_REKEY_H
#define TCCP_PROTOCOL_REKEY_H

#include "lib/protocol/vm/vm_box.h"

enum { REKEY_LEVEL = 9 }; /* the command level that has them */

enum rekey_step {
    REKEY_BEGIN = 1, /* Stops the old VM, and deletes a successor that has not taken over. */
    REKEY_HAND_OVER, /* The successor gets the NICs, and may start. */
    REKEY_FINISH,    /* Deletes the old VM and its data disks. */
    REKEY_CANCEL,    /* Deletes the successor and its data disks. */
};

enum rekey_phase {
    REKEY_NONE,
    REKEY_OLD_FROZEN,   /* The old VM before the handover. It may have no successor yet. */
    REKEY_OLD_REPLACED, /* The old VM after the handover. */
    REKEY_NEW_WAITING,  /* The successor before the handover. */
    REKEY_NEW_ACTIVE,   /* The successor after the handover. */
};

/* What a successor no longer shows of the first VM, but a `vm apply` file still names. It is stored
 * in a box of BOX_VM_ORIGIN. */
struct vm_origin {
    struct digest image;
    struct digest user_data; /* SHA-256 of what has run on its disk */
};
enum { VM_ORIGIN_BOX_SIZE = sizeof(struct vm_origin) + VM_BOX_OVERHEAD };

#endif
