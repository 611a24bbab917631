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

enum { HOST_ACCESS_PORT = 7443 };

/* Makes the certificate that either side shows. */
WARN_UNUSED enum status host_access_certificate(const struct private_key *key,
                                                struct bytes *ret_der);
/* The id of the key in such a certificate. The result does not depend on any clock. */
WARN_UNUSED enum status host_access_key_id(struct view der, struct digest *ret_id,
                                           struct refusal *ret_refusal);

#endif
