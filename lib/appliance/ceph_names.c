#include "lib/appliance/ceph_names.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CEPH_USER_PREFIX "client."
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

const char *ceph_user_name(const char *text)
{
    return view_begins_with(view_string(text), CEPH_USER_PREFIX) ? text + strlen(CEPH_USER_PREFIX)
                                                                 : text;
}

static bool key_is_valid(struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!text.data[i] || !strchr(LETTERS_AND_DIGITS "+/=", text.data[i])) {
            return false;
        }
    }
    return text.size >= KEY_LENGTH_MIN && text.size <= CEPH_KEY_LENGTH_MAX && text.size % 4 == 0;
}

static struct view blanks_trim(struct view text, const char *blanks)
{
    while (text.size > 0 && text.data[0] && strchr(blanks, text.data[0])) {
        text = (struct view){text.data + 1, text.size - 1};
    }
    while (text.size > 0 && text.data[text.size - 1] && strchr(blanks, text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

static struct view view_after(struct view text, size_t count)
{
    return (struct view){text.data + count, text.size - count};
}

enum status ceph_key_parse(struct view text, const char *user, struct view *ret_key)
{
    char section[sizeof "[" CEPH_USER_PREFIX "]" + CEPH_NAME_LENGTH_MAX];
    bool is_keyring = false, is_of_user = false;

    (void)snprintf(section, sizeof section, "[" CEPH_USER_PREFIX "%s]", ceph_user_name(user));
    text = view_begins_with(text, "\xef\xbb\xbf") ? view_after(text, 3) : text;
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        const size_t length = end ? (size_t)(end - text.data) : text.size;
        struct view line = blanks_trim((struct view){text.data, length}, " \t\r");

        text = view_after(text, length + (end != NULL));
        if (view_begins_with(line, "[")) {
            is_keyring = true;
            is_of_user = view_equal(line, view_string(section));
        } else if (is_of_user && view_begins_with(line, "key")) {
            line = blanks_trim(view_after(line, strlen("key")), " \t");
            *ret_key = blanks_trim(view_after(line, view_begins_with(line, "=")), " \t\"");
            return key_is_valid(*ret_key) ? STATUS_OK : STATUS_MALFORMED;
        } else if (!is_keyring && key_is_valid(line)) {
            *ret_key = line;
            return STATUS_OK;
        }
    }
    return is_keyring ? STATUS_NOT_FOUND : STATUS_MALFORMED;
}

/* A key begins with its type as 16 bits in little-endian order. In base64, the bytes 2 and 0 are
 * "Ag" and the first four bits of the next digit. */
bool ceph_key_is_aes256k(struct view key)
{
    return key.size > 2 && view_begins_with(key, "Ag") && key.data[2] >= 'A' && key.data[2] <= 'D';
}
