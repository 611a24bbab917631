#include "lib/perimeter/restore_order.h"

#include "lib/base/protobuf.h"

void restore_order_free(struct restore_order *order)
{
    tccp__restore_order__free_unpacked(TAKE(order->message), NULL);
    tccp__signed_document__free_unpacked(TAKE(order->document), NULL);
}

enum status restore_order_parse(struct view file, struct restore_order *ret_order,
                                struct refusal *ret_refusal)
{
    OWN(restore_order) struct restore_order order = {0};

    order.message = (Tccp__RestoreOrder *)protobuf_unpack_strict(&tccp__restore_order__descriptor,
                                                                 file, RESTORE_ORDER_SIZE_MAX);
    if (!order.message || order.message->n_shares > PERIMETER_KEY_COUNT_MAX ||
        signed_document_parse(protobuf_view(order.message->order), &order.document, NULL) !=
            STATUS_OK ||
        order.document->n_signatures == 0 ||
        recovery_parse(protobuf_view(order.document->document), &order.recovery, NULL) !=
            STATUS_OK ||
        !order.recovery.has_backup) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not an order to recover from a backup");
    }
    *ret_order = TAKE(order);
    return STATUS_OK;
}

static bool has_signed(const Tccp__SignedDocument *document, struct view key_id)
{
    for (size_t i = 0; i < document->n_signatures; i++) {
        if (view_equal(protobuf_view(document->signatures[i]->key_id), key_id)) {
            return true;
        }
    }
    return false;
}

enum status restore_order_extend(const struct restore_order *order, struct view document,
                                 const struct holder_part *part, struct bytes *ret_file)
{
    Tccp__ReleasedShare own = TCCP__RELEASED_SHARE__INIT, *shares[PERIMETER_KEY_COUNT_MAX + 1];
    Tccp__RestoreOrder message = TCCP__RESTORE_ORDER__INIT;
    OWN(bytes) struct bytes signed_order = {0};

    TRY(part->signature.size > 0 ? signed_document_append(order->document, document, &part->key_id,
                                                          part->signature, &signed_order)
                                 : bytes_copy(protobuf_view(order->message->order), &signed_order));
    message.order = protobuf_data(bytes_view(&signed_order));
    message.shares = shares;
    for (size_t i = 0; order->message && i < order->message->n_shares; i++) {
        const struct view key_id = protobuf_view(order->message->shares[i]->key_id);

        /* A share whose key id was damaged is dropped, because nobody could replace it. */
        if (has_signed(order->document, key_id) &&
            !view_equal(key_id, digest_view(&part->key_id))) {
            shares[message.n_shares++] = order->message->shares[i];
        }
    }
    if (part->share.size > 0) {
        own.key_id = protobuf_data(digest_view(&part->key_id));
        own.sealed = protobuf_data(part->share);
        shares[message.n_shares++] = &own;
    }
    return protobuf_pack(&message.base, RESTORE_ORDER_SIZE_MAX, ret_file);
}
