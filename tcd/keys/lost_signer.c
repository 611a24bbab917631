#include "tcd/keys/lost_signer.h"

#include "lib/base/protobuf.h"
#include "lib/perimeter/recovery.h"
#include "tcd/core/cluster/rotation.h"

static enum status order_verify(const struct perimeter *perimeter,
                                const struct perimeter_root *root, struct recovery *ret_order)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;

    TRY(signed_document_parse(bytes_view(&perimeter->recovery_order), &document, NULL));
    TRY(recovery_parse(protobuf_view(document->document), ret_order, NULL));
    return signed_document_check(document, DOCUMENT_RECOVERY,
                                 &(struct scope){root->id, ret_order->scope.epoch}, root, NULL);
}

/* The operator may withhold the statement for a while, but only closed members take a state over.
 */
static bool may_be_closed(const struct perimeter *perimeter)
{
    return perimeter->closed_members.size > 0 ||
           (perimeter->handover_era != 0 && !perimeter->development);
}

struct digest lost_signer_of_history(const struct consensus *consensus,
                                     const struct recovery *order)
{
    const struct registry *registry = consensus_registry(consensus);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct endorsement *own = &consensus->kept->bundle->endorsement;
    const struct digest none = {{0}};
    struct recovery last;

    if (!order && order_verify(perimeter, &consensus->kept->bundle->root, &last) == STATUS_OK) {
        order = &last;
    }
    if (order && order->lost_epoch != 0) {
        return order->lost_was_closed || !may_be_closed(perimeter) ? order->lost_tc_sign.id : none;
    }
    return own->epoch >= registry_last_epoch(registry) ? own->tc_sign.id : none;
}

bool lost_signer_has_signed(const struct consensus *consensus, enum signed_kind kind,
                            struct view document, struct view signature)
{
    const struct perimeter *perimeter = registry_perimeter(consensus_registry(consensus));
    const struct in_force *in_force = consensus_in_force(consensus);
    OWN(public_key) struct public_key *key = NULL;
    struct refusal ignored;
    struct recovery order;

    return perimeter->lost_epoch != 0 && in_force &&
           order_verify(perimeter, &in_force->bundle->root, &order) == STATUS_OK &&
           (order.lost_was_closed || !may_be_closed(perimeter)) &&
           public_key_parse(perimeter_key_view(&order.lost_tc_sign), &key) == STATUS_OK &&
           document_signature_check(kind, &(struct scope){perimeter->id, order.lost_epoch},
                                    document, signature, key, &ignored) == STATUS_OK;
}
