/* A customer's request to launch a VM (docs/internals/protocol.md, section 4, steps 2 and 3). */
#ifndef TCCP_PROTOCOL_LAUNCH_REQUEST_H
#define TCCP_PROTOCOL_LAUNCH_REQUEST_H

#include "lib/protocol/image/image_manifest.h"
#include "lib/protocol/vm/guest_setup.h"
#include "lib/protocol/vm/ticket.h"

enum {
    REQUEST_NAME_LENGTH_MAX = 63,
    REQUEST_LOCATION_LENGTH_MAX = 1023,
    /* The replicated log keeps it. */
    REQUEST_SIZE_MAX = 40 * 1024,
    REQUEST_FIRST_SIZE_MAX = 16 * 1024, /* without a GuestSetup */
};

struct launch_request_content {
    const char *name;
    struct view image_manifest, image_signature;
    struct view ticket;
    const char *image_location;
    const struct guest_setup *guest; /* NULL: of guest version 1 */
};

/* A SignedMessage by cust_sign. STATUS_MALFORMED where launch_request_parse() would refuse it. */
WARN_UNUSED enum status launch_request_make(const struct launch_request_content *content,
                                            const struct scope *scope,
                                            const struct signer *cust_sign,
                                            struct bytes *ret_request);

/* A request taken apart. Nothing of it is believed before launch_request_check(); the manifest and
 * the ticket can be read before: the key that signed them is inside the ticket. */
struct launch_request {
    struct signed_message message;
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    char image_location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct bytes manifest_bytes, manifest_signature, ticket;
    struct image_manifest manifest;
    struct digest image;       /* H(manifest) */
    struct guest_setup *guest; /* NULL: of guest version 1 */
};
void launch_request_free(struct launch_request *request);
DEFINE_OWN_VALUE(launch_request, launch_request_free)
WARN_UNUSED enum status launch_request_parse(struct view bytes, struct launch_request *ret_request,
                                             struct refusal *refusal);

/* What the coordinator knows besides. */
struct launch_request_context {
    struct scope scope;
    struct digest customer;       /* key id of the authenticated customer who asks */
    uint64_t now_s;               /* wall clock */
    uint64_t tombstone_horizon_s; /* tickets that expired before are not known any more */
};

/*
 * The whole check, with the ticket that was opened for request->image: the ticket's cust_sign is
 * the authenticated customer's key, is the first owner, and signed the request and the image
 * manifest; the ticket has not expired. Refusals: NOT_AUTHORIZED, BAD_SIGNATURE, TICKET_EXPIRED,
 * TICKET.
 */
WARN_UNUSED enum status launch_request_check(const struct launch_request *request,
                                             const struct ticket *ticket,
                                             const struct launch_request_context *context,
                                             struct digest *ret_vm, struct refusal *refusal);

/*
 * For who has no ticket but knows n_U, a node or an owner: this request, which has a GuestSetup, is
 * the one of that VM. Its id binds the first owner, who signed all the rest. Refusals:
 * NOT_AUTHORIZED, BAD_SIGNATURE.
 */
WARN_UNUSED enum status launch_request_authenticate(const struct launch_request *request,
                                                    const struct scope *scope,
                                                    const struct digest *vm, struct view nonce,
                                                    struct refusal *refusal);

/* H(cust_sign | n_U | H(manifest)) under the perimeter, without the epoch: sealing a ticket again
 * does not change the VM. */
struct digest vm_id_make(const struct digest *perimeter_id, struct view cust_sign,
                         struct view nonce, const struct digest *image);

#endif
