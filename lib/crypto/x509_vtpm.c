#include "lib/crypto/x509_vtpm.h"

#include "lib/crypto/x509_profile.h"

struct view certificate_vtpm_chain(const struct certificate_parts *parts)
{
    struct reader file = reader_of(parts->attributes), list = der_enter(&file, DER_SEQUENCE);
    struct reader attribute = der_enter(&list, DER_SEQUENCE);
    const struct view type = der_value(&attribute, DER_OID);
    struct reader values = der_enter(&attribute, DER_SET);
    const struct view chain = der_value(&values, DER_OCTET_STRING);
    const bool is_portable = reader_done(&values) && reader_done(&attribute) &&
                             reader_done(&list) && reader_done(&file) &&
                             view_equal(type, x509_oid_vtpm_chain);

    return is_portable ? chain : parts->bundle;
}
