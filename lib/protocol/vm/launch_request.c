#include "lib/protocol/vm/launch_request.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/protocol/vm/guest_setup_message.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>
#include <string.h>

enum status launch_request_make(const struct launch_request_content *content,
                                const struct scope *scope, const struct signer *cust_sign,
                                struct bytes *ret_request)
{
    Tccp__LaunchRequest message;
    struct guest_setup_message guest;
    OWN(bytes) struct bytes document = {0};
    OWN(bytes) struct bytes bytes = {0};
    OWN(launch_request) struct launch_request again = {.name = ""};

    tccp__launch_request__init(&message);
    message.name = protobuf_string(content->name);
    message.image_manifest = protobuf_data(content->image_manifest);
    message.image_signature = protobuf_data(content->image_signature);
    message.ticket = protobuf_data(content->ticket);
    message.image_location = protobuf_string(content->image_location);
    message.guest = content->guest ? guest_setup_to_message(content->guest, &guest) : NULL;
    TRY(protobuf_pack(&message.base, REQUEST_SIZE_MAX, &document));
    TRY(signed_message_make(SIGNED_LAUNCH_REQUEST, scope, bytes_view(&document), cust_sign,
                            &bytes));
    if (launch_request_parse(bytes_view(&bytes), &again, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_request = TAKE(bytes);
    return STATUS_OK;
}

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
    strcpy(request.name, message->name);
    strcpy(request.image_location, message->image_location);
    TRY(image_manifest_parse(protobuf_view(message->image_manifest), &request.manifest, refusal));
    TRY(bytes_copy(protobuf_view(message->image_manifest), &request.manifest_bytes));
    TRY(bytes_copy(protobuf_view(message->image_signature), &request.manifest_signature));
    TRY(bytes_copy(protobuf_view(message->ticket), &request.ticket));
    request.image = image_manifest_digest(bytes_view(&request.manifest_bytes));
    *ret_request = TAKE(request);
    return STATUS_OK;
}

static enum status check_expiry(const struct ticket *ticket,
                                const struct launch_request_context *context,
                                struct refusal *refusal)
{
    if (context->now_s > ticket->expiry_s) {
        return refuse(refusal, REFUSAL_TICKET_EXPIRED, "valid until %s, now it is %s",
                      time_show(ticket->expiry_s).text, time_show(context->now_s).text);
    }
    /* Whatever the clock says: VMs that were deleted before then are forgotten. */
    if (ticket->expiry_s <= context->tombstone_horizon_s) {
        return refuse(
            refusal, REFUSAL_TICKET_EXPIRED, "valid until %s, tombstones are kept from %s",
            time_show(ticket->expiry_s).text, time_show(context->tombstone_horizon_s).text);
    }
    if (ticket->expiry_s - context->now_s > TICKET_VALIDITY_MAX_S) {
        return refuse(refusal, REFUSAL_TICKET, "valid for more than %" PRIu64 " days",
                      TICKET_VALIDITY_MAX_S / (24 * 3600));
    }
    return STATUS_OK;
}

enum status launch_request_check(const struct launch_request *request, const struct ticket *ticket,
                                 const struct launch_request_context *context,
                                 struct digest *ret_vm, struct refusal *refusal)
{
    OWN(public_key) struct public_key *cust_sign = NULL;
    struct view spki = {ticket->cust_sign, ticket->cust_sign_size};
    struct digest key_id = sha256(spki);

    if (!digest_equal(&key_id, &context->customer)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the ticket is another customer's");
    }
    if (request->guest && !view_equal(bytes_view(&request->guest->owners[0].key), spki)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the first owner is not the customer");
    }
    TRY(public_key_parse(spki, &cust_sign));
    TRY(document_signature_check(SIGNED_LAUNCH_REQUEST, &context->scope,
                                 bytes_view(&request->message.document),
                                 bytes_view(&request->message.signature), cust_sign, refusal));
    TRY(image_manifest_check(bytes_view(&request->manifest_bytes),
                             bytes_view(&request->manifest_signature), &context->scope.perimeter_id,
                             cust_sign, refusal));
    TRY(check_expiry(ticket, context, refusal));
    *ret_vm = vm_id_make(&context->scope.perimeter_id, spki, ticket->secret.nonce, &request->image);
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
