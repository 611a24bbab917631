#include "lib/protocol/vm/ticket.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/wire/sealing.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>
#include <string.h>

enum status ticket_seal(const struct ticket_content *content, const struct scope *scope,
                        struct view tc_kem, const struct digest *image,
                        const uint8_t entropy[HPKE_ENTROPY_SIZE], struct bytes *ret_ticket)
{
    Tccp__TicketBody message = TCCP__TICKET_BODY__INIT;
    OWN(bytes) struct bytes body = {0};
    OWN(bytes) struct bytes info = {0};
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};

    message.policy = protobuf_data(content->policy);
    message.cust_sign = protobuf_data(content->cust_sign);
    message.expiry_s = content->expiry_s;
    message.strict = content->is_strict;
    TRY(protobuf_pack(&message.base, VM_SECRET_BODY_SIZE_MAX, &body));
    TRY(vm_secret_make(content->nonce, content->key, bytes_view(&body), &secret));
    TRY(sealing_info(SEALING_TICKET, scope, &info));
    return hpke_seal(tc_kem, bytes_view(&info), digest_view(image), secret_view(&secret.plaintext),
                     entropy, ret_ticket);
}

void ticket_free(struct ticket *ticket)
{
    vm_secret_free(&ticket->secret);
}

/* The body into the ticket; the part that is wrong, or NULL. */
static const char *read_body(const Tccp__TicketBody *message, struct ticket *ticket)
{
    OWN(public_key) struct public_key *key = NULL;
    struct view cust_sign = protobuf_view(message->cust_sign);

    if (launch_policy_parse(protobuf_view(message->policy), &ticket->policy, NULL) != STATUS_OK) {
        return "policy";
    }
    if (public_key_parse(cust_sign, &key) != STATUS_OK) {
        return "customer's key";
    }
    memcpy(ticket->cust_sign, cust_sign.data, cust_sign.size);
    ticket->cust_sign_size = cust_sign.size;
    ticket->expiry_s = message->expiry_s;
    ticket->is_strict = message->strict;
    return NULL;
}

enum status ticket_parse(struct secret *plaintext, struct ticket *ret_ticket,
                         struct refusal *refusal)
{
    OWN(ticket) struct ticket ticket = {.cust_sign_size = 0};
    OWN(message) Tccp__TicketBody *message = NULL;
    const char *wrong;

    if (vm_secret_parse(plaintext, &ticket.secret) != STATUS_OK) {
        return refuse(refusal, REFUSAL_TICKET, "its contents");
    }
    message = (Tccp__TicketBody *)protobuf_unpack_strict(
        &tccp__ticket_body__descriptor, ticket.secret.body, VM_SECRET_BODY_SIZE_MAX);
    wrong = message ? read_body(message, &ticket) : "its contents";
    if (wrong) {
        /* The caller keeps what it handed in. */
        *plaintext = TAKE(ticket.secret.plaintext);
        return refuse(refusal, REFUSAL_TICKET, "%s", wrong);
    }
    *ret_ticket = TAKE(ticket);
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
                      TICKET_VALIDITY_MAX_S / 86400);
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
