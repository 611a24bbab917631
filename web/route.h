/*
 * Decides what an HTTP request may see. Pure.
 *
 * Invariants:
 * - Only GET and HEAD are served.
 * - Over TCP, the page is served only under a loopback host name. Otherwise a web site could read
 *   it through the visitor's browser, by pointing its own name at 127.0.0.1 (DNS rebinding).
 * - If there is a token, the page is served only to a request that has it.
 * - A request can name only a VM that the coordinator has listed for this identity.
 */
#ifndef TCCP_WEB_ROUTE_H
#define TCCP_WEB_ROUTE_H

#include "lib/base/sha256.h"

#include "proto/admin.pb-c.h"

/* What one listening socket serves. */
struct web_site {
    bool has_metrics, has_customer_metrics;
    bool is_unix;
    bool needs_staff;      /* it serves nothing if the identity is a customer's */
    const char *page_path; /* "/" or "/TOKEN/"; NULL: no page */
};

enum web_route {
    ROUTE_PAGE,
    ROUTE_METRICS,
    ROUTE_HEALTH,
    ROUTE_NOT_FOUND,
    ROUTE_WRONG_HOST,
    ROUTE_WRONG_METHOD,
};
/* `host` is the Host header, or NULL. */
enum web_route web_route_of(const struct web_site *site, const char *method, const char *host,
                            const char *path);

/* The listed VM whose whole id is `word`, or NULL. `vms` may be NULL. */
const Tccp__VmStatus *web_route_vm(const Tccp__VmsReply *vms, const char *word,
                                   struct digest *ret_id);

/* Whether a host, without brackets or port, is "localhost" or a numeric loopback address. */
bool web_host_is_loopback(const char *host);

#endif
