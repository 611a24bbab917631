#include "lib/appliance/ceph_names.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define LETTERS_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS

enum { KEY_LENGTH_MIN = 40 };

static bool is_port_suffix(const char *text)
{
    const size_t digit_count = text[0] == ':' ? strspn(text + 1, DIGITS) : 0;

    return digit_count >= 1 && digit_count <= 5 && text[1] != '0' && !text[1 + digit_count] &&
           strtoul(text + 1, NULL, 10) <= UINT16_MAX;
}

bool ceph_monitor_is_valid(const char *text)
{
    const bool is_ip6 = text[0] == '[';
    const size_t length = strcspn(text + is_ip6, is_ip6 ? "]" : ":");
    const char *rest = text + is_ip6 + length;
    char host[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;

    if (length >= sizeof host || (is_ip6 && *rest++ != ']')) {
        return false;
    }
    memcpy(host, text + is_ip6, length);
    return inet_pton(is_ip6 ? AF_INET6 : AF_INET, host, &address) == 1 &&
           (!*rest || is_port_suffix(rest));
}

bool ceph_name_is_valid(const char *text)
{
    const size_t length = strspn(text, LETTERS_AND_DIGITS "._-");

    return length > 0 && length <= CEPH_NAME_LENGTH_MAX && !text[length];
}

bool ceph_key_is_valid(struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!text.data[i] || !strchr(LETTERS_AND_DIGITS "+/=", text.data[i])) {
            return false;
        }
    }
    return text.size >= KEY_LENGTH_MIN && text.size <= CEPH_KEY_LENGTH_MAX && text.size % 4 == 0;
}
