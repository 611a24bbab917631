#include "tcd/admin/authorize.h"

#include "tcd/admin/admin_requests.h"

#include <stdio.h>
#include <string.h>

enum {
    UNKNOWN = 1 << CALLER_UNKNOWN,
    CUSTOMER = 1 << CALLER_CUSTOMER,
    OPERATOR = 1 << CALLER_OPERATOR,
    AUDITOR = 1 << CALLER_AUDITOR,
    LOCAL = 1 << CALLER_LOCAL,
    MEMBER = 1 << CALLER_MEMBER,
    SERVICE = 1 << CALLER_SERVICE,
    ENROLLED = CUSTOMER | OPERATOR | AUDITOR,
};

/* 0: no such request. A switch, so that the compiler names a request that has no row. */
static unsigned callers_of(Tccp__AdminRequest__KindCase kind)
{
    switch (kind) {
#define X(request, callers, ...)                                                                   \
    case TCCP__ADMIN_REQUEST__KIND_##request:                                                      \
        return callers;
        ADMIN_REQUEST_LIST(X) /* NOLINT(bugprone-branch-clone) */
#undef X
    case TCCP__ADMIN_REQUEST__KIND__NOT_SET:
    case _TCCP__ADMIN_REQUEST__KIND__CASE_IS_INT_SIZE:
        break;
    }
    return 0;
}

static const char *const names[CALLER_COUNT] = {
    [CALLER_UNKNOWN] = "a key that is not enrolled",
    [CALLER_CUSTOMER] = "customer",
    [CALLER_OPERATOR] = "operator",
    [CALLER_AUDITOR] = "auditor",
    [CALLER_LOCAL] = "the member's local socket",
    [CALLER_MEMBER] = "member",
    [CALLER_SERVICE] = "a key-share service",
};

enum caller caller_of_role(enum certificate_role role)
{
    switch (role) {
    case ROLE_CUSTOMER:
        return CALLER_CUSTOMER;
    case ROLE_OPERATOR:
        return CALLER_OPERATOR;
    case ROLE_AUDITOR:
        return CALLER_AUDITOR;
    case ROLE_MEMBER:
        return CALLER_MEMBER;
    case ROLE_NONE:
    case ROLE_NODE:
        break;
    }
    return CALLER_COUNT;
}

const char *caller_name(enum caller caller)
{
    return (unsigned)caller < CALLER_COUNT ? names[caller] : "nobody";
}

static enum status deny(enum caller caller, unsigned callers, struct refusal *ret_refusal)
{
    char allowed[160] = "";

    for (unsigned i = 0; i < CALLER_COUNT; i++) {
        if (callers & 1u << i) {
            size_t used = strlen(allowed);

            (void)snprintf(allowed + used, sizeof allowed - used, "%s%s", used ? ", " : "",
                           names[i]);
        }
    }
    return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "asked by %s; may be asked by: %s",
                  caller_name(caller), allowed);
}

enum status authorize(enum caller caller, Tccp__AdminRequest__KindCase kind,
                      struct refusal *ret_refusal)
{
    const unsigned callers = callers_of(kind);

    if (callers == 0) {
        return refuse(ret_refusal, REFUSAL_VERSION, "this member does not know this request yet");
    }
    return (unsigned)caller < CALLER_COUNT && (callers & 1u << caller)
               ? STATUS_OK
               : deny(caller, callers, ret_refusal);
}
