#include "lib/protocol/vm/launch_request.h"

#include "lib/base/message.h"
#include "lib/protocol/vm/guest_setup_message.h"

#include "proto/vm.pb-c.h"

#include <string.h>

void launch_request_free(struct launch_request *request)
{
    signed_message_free(&request->message);
    bytes_free(&request->manifest_bytes);
    bytes_free(&request->manifest_signature);
    bytes_free(&request->ticket);
    guest_setup_free(TAKE(request->guest));
}

enum status launch_request_parse(struct view bytes, struct launch_request *ret_request,
                                 struct refusal *refusal)
{
    OWN(launch_request) struct launch_request request = {.name = ""};
    OWN(message) Tccp__LaunchRequest *message = NULL;

    if (bytes.size > REQUEST_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "launch request of %zu bytes", bytes.size);
    }
    TRY(signed_message_parse(SIGNED_LAUNCH_REQUEST, bytes, &request.message, refusal));
    message = (Tccp__LaunchRequest *)protobuf_unpack_strict(
        &tccp__launch_request__descriptor, bytes_view(&request.message.document), REQUEST_SIZE_MAX);
    if (!message || message->ticket.len == 0 || message->ticket.len > HPKE_SEALED_SIZE_MAX ||
        message->image_signature.len > SIGNATURE_SIZE_MAX) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch request");
    }
    if (message->guest) {
        TRY(guest_setup_of_message(message->guest, &request.guest, refusal));
    } else if (bytes.size > REQUEST_FIRST_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "launch request of %zu bytes", bytes.size);
    }
    if (!protocol_text_good(message->name, REQUEST_NAME_LENGTH_MAX)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch request: name");
    }
    if (!protocol_text_good(message->image_location, REQUEST_LOCATION_LENGTH_MAX)) {
        return refuse(refusal, REFUSAL_MALFORMED, "launch request: image_location");
    }
    memcpy(request.name, message->name, strlen(message->name) + 1);
    memcpy(request.image_location, message->image_location, strlen(message->image_location) + 1);
    TRY(image_manifest_parse(protobuf_view(message->image_manifest), &request.manifest, refusal));
    TRY(bytes_copy(protobuf_view(message->image_manifest), &request.manifest_bytes));
    TRY(bytes_copy(protobuf_view(message->image_signature), &request.manifest_signature));
    TRY(bytes_copy(protobuf_view(message->ticket), &request.ticket));
    request.image = image_manifest_digest(bytes_view(&request.manifest_bytes));
    *ret_request = TAKE(request);
    return STATUS_OK;
}

enum status launch_request_authenticate(const struct launch_request *request,
                                        const struct scope *scope, const struct digest *vm,
                                        struct view nonce, struct refusal *refusal)
{
    const struct view spki = bytes_view(&request->guest->owners[0].key);
    const struct digest id = vm_id_make(&scope->perimeter_id, spki, nonce, &request->image);
    OWN(public_key) struct public_key *cust_sign = NULL;

    if (!digest_equal(&id, vm)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the launch request is another VM's");
    }
    TRY(public_key_parse(spki, &cust_sign));
    return document_signature_check(SIGNED_LAUNCH_REQUEST, scope,
                                    bytes_view(&request->message.document),
                                    bytes_view(&request->message.signature), cust_sign, refusal);
}

struct digest vm_id_make(const struct digest *perimeter_id, struct view cust_sign,
                         struct view nonce, const struct digest *image)
{
    struct scope scope = {.perimeter_id = *perimeter_id, .epoch = 0};
    struct canonical canonical = canonical_begin("tccp-vm-id", &scope);

    canonical_field(&canonical, cust_sign);
    canonical_field(&canonical, nonce);
    canonical_digest(&canonical, image);
    return canonical_hash(&canonical);
}
