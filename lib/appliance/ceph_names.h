/* What nodeagent.conf, a closed host's settings and a site file accept for a Ceph pool. Pure. */
#ifndef TCCP_APPLIANCE_CEPH_NAMES_H
#define TCCP_APPLIANCE_CEPH_NAMES_H

#include "lib/base/bytes.h"

enum { CEPH_MONITOR_COUNT_MAX = 9, CEPH_NAME_LENGTH_MAX = 64, CEPH_KEY_LENGTH_MAX = 120 };

#define CEPH_USER_DEFAULT "tccp"

/* tccp-rbd may open no file, so it cannot look up a host name. */
#define CEPH_MONITOR_FORM "an IP address such as 192.0.2.1, 192.0.2.1:3300 or [2001:db8::1]:3300"
#define CEPH_NAME_FORM "a name of up to 64 letters, digits, dots, dashes and underscores"

bool ceph_monitor_is_valid(const char *text);
/* Of a pool or a user. */
bool ceph_name_is_valid(const char *text);
/* Without the prefix "client.", which is optional. */
const char *ceph_user_name(const char *text);

/* Finds the user's key in the output of `ceph auth get` or `ceph auth get-key`.
 * STATUS_NOT_FOUND: a keyring has no key for that user. STATUS_MALFORMED. */
WARN_UNUSED enum status ceph_key_parse(struct view text, const char *user, struct view *ret_key);

/* Whether a key from ceph_key_parse() has the type that only recent Ceph libraries can decode. */
bool ceph_key_is_aes256k(struct view key);

#define CEPH_AES256K_NEEDS                                                                         \
    "the type aes256k, which needs librados 19.2.6, 20.2.4 or later. For an older one, create "    \
    "the key with --key_type aes, as docs/operate/ceph.md describes"

#endif
