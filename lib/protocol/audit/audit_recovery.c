/* Whether the key holders have ordered the recovery that a head shows (audit_head.h). */
#include "lib/protocol/audit/audit_head.h"

#include "lib/base/message.h"
#include "lib/crypto/x509.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/perimeter/recovery.h"

/* The key holders may have changed between the recovery and the head. */
static bool is_signed_since(const Tccp__SignedDocument *order, const struct scope *scope,
                            const Tccp__PerimeterBundle *bundle, uint64_t succession)
{
    struct perimeter_root root;
    enum status status = root_parse(protobuf_view(bundle->root), &root, NULL);

    for (size_t i = 0; status == STATUS_OK; i++) {
        if (root.succession >= succession &&
            signed_document_check(order, DOCUMENT_RECOVERY, scope, &root, NULL) == STATUS_OK) {
            return true;
        }
        status = i < bundle->n_successions
                     ? root_apply_succession(&root, bundle->successions[i], NULL)
                     : STATUS_NOT_FOUND;
    }
    return false;
}

bool audit_head_is_recovered(struct view bytes, const struct audit_head *known, struct view order)
{
    OWN(message) Tccp__PerimeterBundle *bundle = NULL;
    OWN(message) Tccp__SignedDocument *document = NULL;
    struct certificate_authority authority;
    struct recovery recovery;
    struct audit_head head;

    if (audit_head_check(bytes, &known->scope.perimeter_id, &head, NULL) != STATUS_OK ||
        certificate_check_authority(audit_head_certificate(bytes), head.time_s, &authority, NULL) !=
            STATUS_OK ||
        bundle_read(authority.bundle, &bundle, NULL) != STATUS_OK) {
        return false;
    }
    document = (Tccp__SignedDocument *)protobuf_unpack(&tccp__signed_document__descriptor, order,
                                                       SIGNED_DOCUMENT_SIZE_MAX);
    return document &&
           recovery_parse(protobuf_view(document->document), &recovery, NULL) == STATUS_OK &&
           digest_equal(&recovery.scope.perimeter_id, &known->scope.perimeter_id) &&
           recovery.era <= head.era && recovery.era > known->era &&
           is_signed_since(document, &recovery.scope, bundle, known->succession);
}
