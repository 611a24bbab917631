#include "web/route.h"

#include "lib/base/protobuf.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"
#include "lib/client/vm/vm_state.h"
#include "lib/transport/address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

bool web_host_is_loopback(const char *host)
{
    struct in6_addr ip6;
    uint8_t ip4[4];

    return strcasecmp(host, "localhost") == 0 ||
           (inet_pton(AF_INET, host, ip4) == 1 && ip4[0] == IN_LOOPBACKNET) ||
           (inet_pton(AF_INET6, host, &ip6) == 1 && IN6_IS_ADDR_LOOPBACK(&ip6));
}

/* Any port is accepted, because an SSH tunnel may use another one than ours. */
static bool header_is_loopback(const char *header)
{
    char with_port[ADDRESS_TEXT_SIZE];
    struct address address;

    if (!header || snprintf(with_port, sizeof with_port, "%s:80", header) >= ADDRESS_TEXT_SIZE) {
        return false;
    }
    return (address_parse(header, &address) == STATUS_OK ||
            address_parse(with_port, &address) == STATUS_OK) &&
           !address.is_unix && web_host_is_loopback(address.host);
}

enum web_route web_route_of(const struct web_site *site, const char *method, const char *host,
                            const char *path)
{
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
        return ROUTE_WRONG_METHOD;
    }
    if (site->has_metrics && strcmp(path, "/metrics") == 0) {
        return ROUTE_METRICS;
    }
    if (site->has_metrics && strcmp(path, "/healthz") == 0) {
        return ROUTE_HEALTH;
    }
    if (!site->page_path) {
        return ROUTE_NOT_FOUND;
    }
    if (!site->is_unix && !header_is_loopback(host)) {
        return ROUTE_WRONG_HOST;
    }
    return secret_equal(view_string(path), view_string(site->page_path)) ? ROUTE_PAGE
                                                                         : ROUTE_NOT_FOUND;
}

const Tccp__VmStatus *web_route_vm(const Tccp__VmsReply *vms, const char *word,
                                   struct digest *ret_id)
{
    if (!vms || hex_decode(word, ret_id->bytes, sizeof ret_id->bytes) != STATUS_OK) {
        return NULL;
    }
    for (size_t i = 0; i < vms->n_vms; i++) {
        if (view_equal(protobuf_view(vms->vms[i]->vm), digest_view(ret_id))) {
            return vm_is_in(vms->vms[i], WIRE_VM_DELETED) ? NULL : vms->vms[i];
        }
    }
    return NULL;
}
