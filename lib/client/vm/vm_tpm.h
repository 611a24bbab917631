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

/* The verified certificate lies in the response, which the caller frees even after a failure. */
enum exit_code client_vtpm_ca_get(struct client_session *session, const char *word,
                                  Tccp__AdminResponse **ret_response, struct view *ret_der);

struct verified_ek {
    struct digest vm, key_id;
    uint64_t epoch;
};
/* Finds out offline which VM an EK certificate belongs to. */
enum exit_code client_vtpm_verify(const struct client_context *client,
                                  const struct trust_anchor *anchor, struct view ca_der,
                                  struct view ek_der, struct verified_ek *ret_ek);

#endif
