/* The URL with which an owner lets the issuer of a VM's tokens begin. PURE. */
#ifndef TCCP_PROTOCOL_TOKEN_PREFIX_H
#define TCCP_PROTOCOL_TOKEN_PREFIX_H

#include <stdbool.h>

/* With the perimeter and the key id, an issuer then has at most the 255 bytes that AWS accepts. */
enum { TOKEN_PREFIX_LENGTH_MAX = 128 };

/*
 * Accepts https://HOST[:PORT][/SEGMENT...], where HOST is a DNS name in lower case or an IPv4
 * address. A prefix has no login, query, fragment, escape, empty segment or dot segment. So no
 * service can mistake or drop what the coordinator appends, and JSON needs no escapes for it.
 */
bool token_prefix_is_valid(const char *prefix);

#endif
