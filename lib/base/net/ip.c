#include "lib/base/net/ip.h"

#include "lib/base/text.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

bool ip_address_parse(struct view text, struct ip_address *ret_address)
{
    struct ip_address address = {0};
    char copy[INET6_ADDRSTRLEN] = "";

    if (text.size == 0 || text.size >= sizeof copy || memchr(text.data, '\0', text.size)) {
        return false;
    }
    memcpy(copy, text.data, text.size);
    address.size = strchr(copy, ':') ? IP6_SIZE : IP4_SIZE;
    if (inet_pton(address.size == IP6_SIZE ? AF_INET6 : AF_INET, copy, address.bytes) != 1) {
        return false;
    }
    *ret_address = address;
    return true;
}

bool ip_prefix_parse(struct view text, struct ip_prefix *ret_prefix)
{
    const uint8_t *slash = text.size ? memchr(text.data, '/', text.size) : NULL;
    const size_t address_size = slash ? (size_t)(slash - text.data) : text.size;
    struct ip_address address;
    unsigned length = 0;

    if (!ip_address_parse((struct view){text.data, address_size}, &address) ||
        (slash && address_size + 1 == text.size)) {
        return false;
    }
    for (size_t i = address_size + 1; i < text.size; i++) {
        length = length * 10 + (unsigned)(text.data[i] - '0');
        if (text.data[i] < '0' || text.data[i] > '9' || length > 8U * address.size) {
            return false;
        }
    }
    *ret_prefix = (struct ip_prefix){address, (uint8_t)(slash ? length : 8U * address.size)};
    return true;
}

bool ip_address_of_view(struct view bytes, struct ip_address *ret_address)
{
    if (bytes.size != 0 && bytes.size != IP4_SIZE && bytes.size != IP6_SIZE) {
        return false;
    }
    *ret_address = (struct ip_address){.size = (uint8_t)bytes.size};
    if (bytes.size > 0) {
        memcpy(ret_address->bytes, bytes.data, bytes.size);
    }
    return true;
}

struct ip_address ip_prefix_base(const struct ip_prefix *prefix)
{
    struct ip_address base = prefix->address;

    for (unsigned bit = prefix->length; bit < 8U * base.size; bit++) {
        base.bytes[bit / 8] &= (uint8_t) ~(0x80U >> bit % 8);
    }
    return base;
}

bool ip_prefix_contains(const struct ip_prefix *prefix, const struct ip_address *address)
{
    const struct ip_address base = ip_prefix_base(prefix);
    const struct ip_address other = ip_prefix_base(&(struct ip_prefix){*address, prefix->length});

    return view_equal(ip_address_view(&base), ip_address_view(&other));
}

struct ip_text ip_address_show(const struct ip_address *address)
{
    struct ip_text shown = {""};

    /* inet_ntop() calls sprintf(), which would take much of the time that a list of VMs needs. */
    for (size_t i = 0, at = 0; address->size == IP4_SIZE && i < IP4_SIZE; i++) {
        const unsigned byte = address->bytes[i];

        for (unsigned unit = byte >= 100 ? 100 : byte >= 10 ? 10 : 1; unit > 0; unit /= 10) {
            shown.text[at++] = (char)('0' + byte / unit % 10);
        }
        shown.text[at++] = i + 1 < IP4_SIZE ? '.' : '\0';
    }
    if (address->size == IP6_SIZE) {
        ASSERT(inet_ntop(AF_INET6, address->bytes, shown.text, sizeof shown.text));
    }
    return shown;
}

struct ip_text ip_prefix_show(const struct ip_prefix *prefix)
{
    struct ip_text shown = ip_address_show(&prefix->address);
    const size_t used = strlen(shown.text);

    if (used > 0) {
        (void)snprintf(shown.text + used, sizeof shown.text - used, "/%u", prefix->length);
    }
    return shown;
}

struct ip_text mac_show(const uint8_t mac[MAC_SIZE])
{
    struct ip_text shown = {""};

    for (size_t i = 0; i < MAC_SIZE; i++) {
        hex_encode((struct view){&mac[i], 1}, &shown.text[3 * i]);
        shown.text[3 * i + 2] = i + 1 < MAC_SIZE ? ':' : '\0';
    }
    return shown;
}
