/*
 * The parsers of the four messages of a share's release (proto/share.proto), and what both ends
 * derive from them. The parsers check sizes and shapes, and authenticate nothing.
 */
#ifndef TCCP_PROTOCOL_SHARE_MESSAGES_H
#define TCCP_PROTOCOL_SHARE_MESSAGES_H

#include "lib/attest/appraisal.h"
#include "lib/base/canonical.h"

#include "proto/share.pb-c.h"

enum {
    SHARE_NONCE_SIZE = 32,
    SHARE_VM_COUNT_MAX = 256, /* in one message, and so for one quote */
    SHARE_MESSAGE_SIZE_MAX = 32 * 1024,
    /* Evidence has both logs, and has to fit into one of a node's frames. */
    SHARE_EVIDENCE_SIZE_MAX = 500 * 1024,
    SHARE_FAILURE_LENGTH_MAX = 255,
};

/* VmStatus.cause while a node waits for the VM's share. */
#define CAUSE_WAITS_FOR_SHARE "waits-for-share"

/* A list of distinct VMs. */
struct share_vms {
    unsigned count;
    struct digest at[SHARE_VM_COUNT_MAX];
};
bool share_vms_has(const struct share_vms *vms, const struct digest *vm);

/* The room for such a list in a message, which points into the list. */
struct share_vms_field {
    ProtobufCBinaryData at[SHARE_VM_COUNT_MAX];
};
ProtobufCBinaryData *share_vms_to_field(const struct share_vms *vms, struct share_vms_field *room);

/* All parsers return STATUS_MALFORMED for what they do not accept. */

WARN_UNUSED enum status share_ask_parse(struct view bytes, struct share_vms *ret_vms);

struct share_challenge {
    uint8_t nonce[SHARE_NONCE_SIZE];
    struct evidence_demand demand;
    struct share_vms vms; /* at least one */
};
WARN_UNUSED enum status share_challenge_parse(struct view bytes,
                                              struct share_challenge *ret_challenge);

/* Its views point into `message`. */
struct share_evidence {
    Tccp__ShareEvidence *message;
    uint8_t nonce[SHARE_NONCE_SIZE];
    const char *failure; /* Unless this is empty, the fields below are. */
    struct view tk_kem;
    struct share_vms vms;
    struct evidence_view evidence;
};
void share_evidence_free(struct share_evidence *evidence);
DEFINE_OWN_VALUE(share_evidence, share_evidence_free)
WARN_UNUSED enum status share_evidence_parse(struct view bytes,
                                             struct share_evidence *ret_evidence);

struct share_release {
    Tccp__ShareRelease *message; /* Its `shares` are in the order of `vms`. */
    uint8_t nonce[SHARE_NONCE_SIZE];
    struct view credential_blob, credential_secret; /* for the TPM to activate */
    struct share_vms vms;                           /* at least one */
};
void share_release_free(struct share_release *release);
DEFINE_OWN_VALUE(share_release, share_release_free)
WARN_UNUSED enum status share_release_parse(struct view bytes, struct share_release *ret_release);

/* The value that the node's quote has to carry. */
struct digest share_qualifying(const struct digest *perimeter_id,
                               const uint8_t nonce[SHARE_NONCE_SIZE], struct view tk_kem,
                               const struct share_vms *vms);

#endif
