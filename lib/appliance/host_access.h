/*
 * How tccpctl and tccp-host recognize each other (docs/man/tccp-host.8). Each side shows a bare
 * certificate, and knows the other's key id beforehand. Pure.
 */
#ifndef TCCP_APPLIANCE_HOST_ACCESS_H
#define TCCP_APPLIANCE_HOST_ACCESS_H

#include "lib/base/refusal.h"
#include "lib/crypto/keys.h"

#define HOST_ALPN_REQUESTS "tccp-host/1"
#define HOST_ALPN_RELAY "tccp-relay/1"

enum { HOST_ACCESS_PORT = 7443, HOST_HANDSHAKE_TIMEOUT_MS = 10000 };

/* What --save-evidence writes, and where tccpctl keeps it. The order is part of the protocol. */
#define HOST_EVIDENCE_FILES(X)                                                                     \
    X("eventlog.bin", event_log)                                                                   \
    X("ima.bin", ima_log)                                                                          \
    X("software.policy", software)                                                                 \
    X("quote/quote.attest", quote)                                                                 \
    X("quote/quote.sig", signature)                                                                \
    X("quote/ak.tpmt", ak_public)                                                                  \
    X("quote/qualifying.bin", qualifying)                                                          \
    X("quote/pcrs_quoted.bin", pcr_values)                                                         \
    X("quote/ek.tpmt", ek_public)                                                                  \
    X("quote/ek.crt", ek_certificate) X("quote/ek_issuers.crt", ek_issuers)

/* Makes the certificate that either side shows. */
WARN_UNUSED enum status host_access_certificate(const struct private_key *key,
                                                struct bytes *ret_der);
/* The id of the key in such a certificate. The result does not depend on any clock. */
WARN_UNUSED enum status host_access_key_id(struct view der, struct digest *ret_id,
                                           struct refusal *ret_refusal);

#endif
