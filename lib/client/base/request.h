/*
 * Builds requests to the coordinator (proto/admin.proto). Pure.
 *
 * Invariant: the kind of a request always matches the field that holds its message, because both
 * come from the one name that is given to ADMIN_REQUEST().
 */
#ifndef TCCP_CLIENT_REQUEST_H
#define TCCP_CLIENT_REQUEST_H

#include "proto/admin.pb-c.h"

/*
 * A pointer to a request that carries `message` in the field `field` of AdminRequest, for example
 * ADMIN_REQUEST(vm_stop, &stop). The compiler rejects an unknown field and a message of the wrong
 * type. The request borrows the message, and lives until the end of the enclosing block.
 */
#define ADMIN_REQUEST(field, message)                                                              \
    admin_request_init(&(Tccp__AdminRequest){.field = (message)}, #field)
/* The same with a message whose fields all have their defaults: ADMIN_EMPTY(nodes_list). */
#define ADMIN_EMPTY(field) ADMIN_REQUEST(field, &(__typeof__(*(Tccp__AdminRequest){}.field)){})

/* Only for these macros. Initializes a message that is all zeroes, and returns `request`. */
Tccp__AdminRequest *admin_request_init(Tccp__AdminRequest *request, const char *field);

/* The kind of response that the coordinator sends when this request succeeds. */
Tccp__AdminResponse__KindCase admin_request_response_kind(const Tccp__AdminRequest *request);

#endif
