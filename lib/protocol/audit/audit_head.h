/*
 * A signed head: the coordinator's statement of the audit log's size and root, and optionally of
 * where one VM's history ends (docs/internals/audit.md).
 *
 * Invariants:
 * - A head carries its CA certificate, so the perimeter id alone verifies it, in any later epoch.
 * - A head follows an earlier one only if its log extends the earlier log, or if the ETE has
 * ordered a recovery into a later era.
 */
#ifndef TCCP_PROTOCOL_AUDIT_HEAD_H
#define TCCP_PROTOCOL_AUDIT_HEAD_H

#include "lib/protocol/wire/signed_message.h"

enum { AUDIT_HEAD_SIZE_MAX = 256 * 1024, AUDIT_NAME_SIZE = 128 };

/* What the head says about a VM. All zeroes if it is about the whole log. */
struct audit_subject {
    struct digest vm;
    char name[AUDIT_NAME_SIZE];
    uint64_t last;     /* Its last linked entry, or 0 if it has none. */
    uint64_t releases; /* How often its key was released. */
};

struct audit_head {
    uint64_t time_s, era, size;
    struct digest root;
    uint64_t linked_from; /* Entries before this one predate command level 7. */
    struct audit_subject subject;
    /* audit_head_check() takes these from the certificate. */
    struct scope scope;
    uint64_t succession;
    struct digest signer; /* The id of the key. */
};

WARN_UNUSED enum status audit_head_make(const struct audit_head *head, struct view ca_certificate,
                                        const struct signer *tc_sign, struct bytes *ret_bytes);

/* The endorsement must have been valid at the head's time. REFUSAL_WRONG_PERIMETER, or
 * REFUSAL_AUDIT_ALTERED for any other fault. */
WARN_UNUSED enum status audit_head_check(struct view bytes, const struct digest *perimeter_id,
                                         struct audit_head *ret_head, struct refusal *ret_refusal);
/* The CA certificate inside a head, not verified. It is empty if the head is malformed. */
struct view audit_head_certificate(struct view bytes);

/* `proof` is the empty slice at known->size, or empty if the coordinator has none.
 * REFUSAL_AUDIT_ROLLBACK, REFUSAL_AUDIT_FORK, REFUSAL_AUDIT_GAP or REFUSAL_AUDIT_ALTERED. */
WARN_UNUSED enum status audit_head_check_extends(const struct audit_head *head,
                                                 const struct audit_head *known, struct view proof,
                                                 struct refusal *ret_refusal);

/* Whether `order`, a packed SignedDocument, is the ETE's order for an era after the known one, and
 * not after that of the head in `bytes`. Key holders who had retired by then do not count. */
bool audit_head_is_recovered(struct view bytes, const struct audit_head *known, struct view order);

#endif
