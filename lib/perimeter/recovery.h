/*
 * The ETE's order that one member goes on alone where a majority is lost for good, and that
 * member's request for it (docs/internals/protocol.md, section 12).
 *
 * The member drafts the order and quotes the draft. The key holders appraise the quote, put in the
 * version of the last manifest that they signed, and sign.
 */
#ifndef TCCP_PERIMETER_RECOVERY_H
#define TCCP_PERIMETER_RECOVERY_H

#include "lib/perimeter/cluster_backup.h"
#include "lib/perimeter/era.h"
#include "lib/perimeter/manifest.h"
#include "lib/perimeter/root.h"

enum {
    RECOVERY_SIZE_MAX = 1024,
    RECOVERY_REQUEST_SIZE_MAX = 4 << 20, /* with the member's logs */
    RECOVERY_VALIDITY_S = 3 * 24 * 3600,
};

/* A value. */
struct recovery {
    struct scope scope;
    uint64_t era; /* that it begins */
    char member[MANIFEST_NAME_LENGTH_MAX + 1];
    uint64_t raft_id, last_index; /* it holds for this log, as long as that does not move */
    uint64_t state_time_s;        /* of the last command there: what came later is lost */
    uint64_t manifest_version;    /* nobody registers under an older one */
    uint64_t requested_s;         /* it holds for RECOVERY_VALIDITY_S from then on */

    /* With a backup, raft_id is that of its writer, and last_index is its revision. */
    bool has_backup;
    struct digest backup; /* Its id. */
    struct digest
        documents; /* founding_documents_digest() of those that the member will run under. */
    uint8_t recipient[P256_POINT_SIZE]; /* The shares are sealed to this key. */

    /* The key holders add these if the backup's seed has been replaced. */
    uint64_t lost_epoch;               /* The last epoch that they have endorsed, or 0. */
    struct perimeter_key lost_tc_sign; /* That epoch's key. Its size is 0 if they name none. */
    bool lost_was_closed;              /* Only closed members have had that key. */
};

/* The document's bytes: well formed, one encoding. Not signatures, not dates. */
WARN_UNUSED enum status recovery_parse(struct view document, struct recovery *ret_recovery,
                                       struct refusal *ret_refusal);
/* The document's bytes, to be signed with document_sign(). */
WARN_UNUSED enum status recovery_build(const struct recovery *recovery, struct bytes *ret_document);

/* Refuses it unless it is of root's perimeter and this epoch, signed by the threshold, and valid
 * now. */
WARN_UNUSED enum status recovery_check(const Tccp__SignedDocument *document,
                                       const struct perimeter_root *root, uint64_t epoch,
                                       uint64_t now_s, struct recovery *ret_recovery,
                                       struct refusal *ret_refusal);

/* What the quote of a request is made over. */
struct digest recovery_request_qualifying(const struct scope *scope, struct view draft);

/*
 * Appraises the bytes of a RecoveryRequest under a manifest that the caller has checked: same
 * perimeter and epoch, valid now, the member knows no newer manifest, and the draft is quoted by
 * its AK in a boot that members may have. *ret_recovery: the draft, with this manifest's version.
 */
WARN_UNUSED enum status recovery_request_check(struct view request, const struct manifest *manifest,
                                               uint64_t now_s, struct recovery *ret_recovery,
                                               struct refusal *ret_refusal);

/* Returns the summary of the backup in a request, which is not verified yet. */
WARN_UNUSED enum status recovery_request_summary(struct view request, struct bytes *ret_summary);
/* Refuses unless the recovery names this backup, describes it truly, and has no older manifest. */
WARN_UNUSED enum status recovery_require_backup(const struct recovery *recovery,
                                                const struct cluster_backup *backup,
                                                struct refusal *ret_refusal);

#endif
