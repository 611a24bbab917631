/* These have their own file because the launcher, which has to stay small, calls neither. */
#include "lib/crypto/x509.h"

const char *certificate_role_name(enum certificate_role role)
{
    switch (role) {
    case ROLE_NONE:
        return "none";
    case ROLE_MEMBER:
        return "member";
    case ROLE_NODE:
        return "node";
    case ROLE_CUSTOMER:
        return "customer";
    case ROLE_OPERATOR:
        return "operator";
    case ROLE_AUDITOR:
        return "auditor";
    }
    return "unknown";
}

enum status certificate_require_role(const struct certificate *certificate,
                                     enum certificate_role role, struct refusal *refusal)
{
    if (certificate->role != role) {
        return refuse(refusal, REFUSAL_CERTIFICATE_ROLE, "\"%s\" is a %s, not a %s",
                      certificate->subject, certificate_role_name(certificate->role),
                      certificate_role_name(role));
    }
    return STATUS_OK;
}
