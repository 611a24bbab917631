#include "lib/checkup/network.h"

#include "lib/base/descriptor.h"
#include "lib/transport/address.h"

#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

enum { CONNECT_TIMEOUT_S = 2 };

DEFINE_OWN_POINTER(addrinfo, freeaddrinfo)

static struct addrinfo *resolve(struct checkup *checkup, const char *text, const char *source,
                                struct address *ret_address)
{
    struct addrinfo *found = NULL;
    int error;

    if (address_parse(text, ret_address) != STATUS_OK || ret_address->is_unix) {
        checkup_error(checkup, "config-invalid", CHECKUP_TEXT("\"%s\" is not HOST:PORT", text),
                      CHECKUP_TEXT("correct %s", source));
        return NULL;
    }
    error = getaddrinfo(ret_address->host, CHECKUP_TEXT("%u", ret_address->port),
                        &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (error != 0) {
        checkup_error(checkup, "name-unresolved",
                      CHECKUP_TEXT("the name %s does not resolve: %s", ret_address->host,
                                   gai_strerror(error)),
                      CHECKUP_TEXT("add it to DNS or /etc/hosts, or correct %s", source));
    }
    return found;
}

static int connect_error(const struct addrinfo *peer)
{
    OWN(fd) int fd = socket(peer->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct timeval timeout = {.tv_sec = CONNECT_TIMEOUT_S};

    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
        connect(fd, peer->ai_addr, peer->ai_addrlen) == 0) {
        return 0;
    }
    return errno == EINPROGRESS ? ETIMEDOUT : errno;
}

void checkup_member_address(struct checkup *checkup, const char *address, const char *source)
{
    struct address parsed;
    OWN(addrinfo) struct addrinfo *found = resolve(checkup, address, source, &parsed);
    int error = 0;

    for (const struct addrinfo *each = found; each; each = each->ai_next) {
        error = connect_error(each);
        if (error == 0) {
            break;
        }
    }
    if (error != 0) {
        checkup_error(
            checkup, "member-unreachable",
            CHECKUP_TEXT("cannot connect to the member at %s: %s", address, strerror(error)),
            CHECKUP_TEXT("a member listens only while it is in a cluster and endorsed, which "
                         "`tccpctl cluster status` shows there; otherwise start tcd "
                         "there, open TCP port %u in the firewall, or correct %s",
                         parsed.port, source));
    }
}

/* A socket that is bound with SO_REUSEADDR and never listens is not in a starting daemon's way. */
static int bind_error(const struct addrinfo *own)
{
    OWN(fd) int fd = socket(own->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        bind(fd, own->ai_addr, own->ai_addrlen) == 0) {
        return 0;
    }
    return errno;
}

/* Debian's installer maps the host's own name to 127.0.1.1. */
static bool is_accidental_loopback(const char *host, const struct addrinfo *found)
{
    char number[NI_MAXHOST];

    return isalpha((unsigned char)host[0]) && strcmp(host, "localhost") != 0 &&
           getnameinfo(found->ai_addr, found->ai_addrlen, number, sizeof number, NULL, 0,
                       NI_NUMERICHOST) == 0 &&
           view_begins_with(view_string(number), "127.");
}

void checkup_own_address(struct checkup *checkup, const char *address, const char *source,
                         bool is_running)
{
    struct address parsed;
    OWN(addrinfo) struct addrinfo *found = resolve(checkup, address, source, &parsed);
    int error;

    if (!found) {
        return;
    }
    error = bind_error(found);
    if (is_accidental_loopback(parsed.host, found)) {
        checkup_error(
            checkup, "name-is-loopback",
            CHECKUP_TEXT("%s resolves to a loopback address here, which other hosts cannot reach",
                         parsed.host),
            CHECKUP_TEXT("give %s its real address in /etc/hosts", parsed.host));
    } else if (error == EADDRINUSE && !is_running) {
        checkup_error(
            checkup, "port-in-use", CHECKUP_TEXT("another program listens on %s", address),
            CHECKUP_TEXT("stop the program that `ss -ltnp sport = %u` shows", parsed.port));
    } else if (error != 0 && error != EADDRINUSE) {
        checkup_error(
            checkup, "address-unusable",
            CHECKUP_TEXT("cannot listen on %s: %s", address, strerror(error)),
            CHECKUP_TEXT("put an address of this host, with a port above 1023, into %s", source));
    }
}
