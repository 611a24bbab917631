#include "lib/appliance/host_access.h"

#include "lib/crypto/x509.h"

/* A host with a wrong clock must stay reachable. All certificates are therefore made for, and
 * checked at, one fixed time. That also makes them useless anywhere else. */
enum { FIXED_TIME_S = 1000000000 };

enum status host_access_certificate(const struct private_key *key, struct bytes *ret_der)
{
    return certificate_make_bare(key, FIXED_TIME_S, FIXED_TIME_S + 1, ret_der);
}

enum status host_access_key_id(struct view der, struct digest *ret_id, struct refusal *ret_refusal)
{
    struct certificate certificate;

    TRY(certificate_check_bare(der, FIXED_TIME_S, &certificate, ret_refusal));
    *ret_id = sha256(certificate_spki(&certificate));
    return STATUS_OK;
}
