/* Opens a ticket with a bare key. In the product, only tcd's authority has that key. */
#ifndef TCCP_TESTS_TICKET_OPEN_H
#define TCCP_TESTS_TICKET_OPEN_H

#include "lib/crypto/hpke.h"
#include "lib/protocol/vm/ticket.h"
#include "lib/protocol/wire/sealing.h"

static inline enum status ticket_open(struct view sealed, const struct scope *scope,
                                      const struct private_key *tc_kem, const struct digest *image,
                                      struct ticket *ret_ticket, struct refusal *refusal)
{
    OWN(bytes) struct bytes info = {0};
    OWN(secret) struct secret plaintext = {0};
    enum status status;

    TRY(sealing_info(SEALING_TICKET, scope, &info));
    status = hpke_open(tc_kem, bytes_view(&info), digest_view(image), sealed, &plaintext);
    if (status == STATUS_UNTRUSTED || status == STATUS_MALFORMED || status == STATUS_TOO_LARGE) {
        return refuse(refusal, REFUSAL_TICKET, "it does not open");
    }
    TRY(status);
    return ticket_parse(&plaintext, ret_ticket, refusal);
}

#endif
