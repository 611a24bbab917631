/*
 * Verifies the certificates of a VM's vTPM, and warns before its keys are lost.
 *
 * Invariant: a certificate is trusted only if it leads to the pinned perimeter.
 */
#ifndef TCCP_CLIENT_VM_TPM_H
#define TCCP_CLIENT_VM_TPM_H

#include "lib/client/session/session.h"
#include "lib/protocol/vm/vtpm.h"

enum vtpm_loss {
    VTPM_NOT_IN_BACKUP,
    VTPM_NOT_IMPORTED,
    VTPM_RESTORED,
    VTPM_ACCEPTED,
    VTPM_DELETED
};
/* A quiet context gets this warning too. */
void vm_tpm_warn(const struct client_context *client, enum vtpm_loss loss);

#endif
