#include "lib/perimeter/signed_document.h"

#include "lib/base/protobuf.h"

#include <string.h>

enum status document_sign(enum document_kind kind, const struct scope *scope, struct view document,
                          const struct private_key *key, struct bytes *ret_signature)
{
    OWN(bytes) struct bytes input = {0};

    TRY(document_input(kind, scope, document, &input));
    return sign_message(key, bytes_view(&input), ret_signature);
}

enum status signed_document_append(const Tccp__SignedDocument *signatures, struct view document,
                                   const struct digest *key_id, struct view signature,
                                   struct bytes *ret_bytes)
{
    Tccp__Signature *list[DOCUMENT_SIGNATURE_COUNT_MAX];
    Tccp__Signature last = TCCP__SIGNATURE__INIT;
    Tccp__SignedDocument message = TCCP__SIGNED_DOCUMENT__INIT;
    size_t count = signatures ? signatures->n_signatures : 0;

    if (count + 1 > DOCUMENT_SIGNATURE_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (count) {
        memcpy(list, signatures->signatures, count * sizeof list[0]);
    }
    last.key_id = protobuf_data(digest_view(key_id));
    last.signature = protobuf_data(signature);
    list[count] = &last;
    message.document = protobuf_data(document);
    message.signatures = list;
    message.n_signatures = count + 1;
    return protobuf_pack(&message.base, SIGNED_DOCUMENT_SIZE_MAX, ret_bytes);
}
