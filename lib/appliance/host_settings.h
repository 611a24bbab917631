/*
 * A closed host's configuration as it is stored on the drive (docs/man/tccp-host.conf.5). tccpctl
 * reads the operator's text and the files that it names, so that init has to parse only this. Pure.
 *
 *     "TCCPCFG1" | any number of: u16 size | the key's name | u32 size | value
 *
 * Invariant: after parsing, no word or number has a blank, a quote, a
 * backslash, '#', '$' or a byte outside printable ASCII. It is thus one word in any rendered file.
 */
#ifndef TCCP_APPLIANCE_HOST_SETTINGS_H
#define TCCP_APPLIANCE_HOST_SETTINGS_H

#include "lib/appliance/image_identity.h"
#include "lib/base/net/ip.h"

enum {
    HOST_SETTINGS_SIZE_MAX = 3 << 20,
    HOST_WORD_SIZE = 256,
    HOST_ADDRESS_COUNT_MAX = 16,
    HOST_NIC_COUNT_MAX = 32,
    HOST_BOND_COUNT_MAX = 8,
    HOST_BRIDGE_COUNT_MAX = 64,
    HOST_ROUTE_COUNT_MAX = 64,
};

enum host_setting {
    SETTING_NAME,
    SETTING_HOST_KEY, /* The seed of tccp-host's TLS key. `tccpctl host image` draws it. */
    SETTING_FALLBACK, /* The entries of the last network through which an operator connected. */
    SETTING_FALLBACK_BOOT, /* The boot in which that network was replaced. */
    SETTING_OPERATORS,
    SETTING_NIC,
    SETTING_ADDRESSES,
    SETTING_GATEWAY,
    SETTING_GATEWAY6,
    SETTING_MTU,
    SETTING_BRIDGES,
    SETTING_NAME_SERVERS,
    SETTING_HOSTS,
    SETTING_TIME_SERVERS,
    SETTING_EK_CERTIFICATE,
    SETTING_LOG_LEVEL,
    SETTING_COORDINATORS,
    SETTING_NETWORKS,
    SETTING_MIGRATION_ADDRESS,
    SETTING_MEMORY_MIB_MAX,
    SETTING_VM_COUNT_MAX,
    SETTING_DISK_SPACE_MIB,
    SETTING_IMAGE_CACHE_MIB,
    SETTING_IMAGE_PATIENCE_S,
    SETTING_IMAGE_NETWORKS,
    SETTING_IMAGE_CA,
    SETTING_BUNDLE,
    SETTING_LISTEN,
    SETTING_RAFT_LISTEN,
    SETTING_VERIFIER_THREADS,
    SETTING_IMAGE_STORE,
    SETTING_IMAGE_STORE_REGION,
    SETTING_IMAGE_STORE_CA,
    SETTING_IMAGE_STORE_LOGINS,
    SETTING_NICS,
    SETTING_BONDS,
    SETTING_MTUS,
    SETTING_ROUTES,
    SETTING_MIRROR,
    SETTING_SECURE_BOOT_KEYS,
    SETTING_CEPH_POOL,
    SETTING_CEPH_MONITORS,
    SETTING_CEPH_USER,
    SETTING_CEPH_KEY_FILE,
    SETTING_STORAGE_NAME,
    SETTING_SYSLOG_SERVER,
    SETTING_COUNT
};

enum setting_form {
    SETTING_IS_WORD,
    SETTING_IS_NUMBER, /* Decimal digits. */
    SETTING_IS_KEY,    /* 32 bytes: a key id, or a seed. */
    SETTING_IS_FILE,   /* The content of a file. */
    SETTING_IS_OPAQUE, /* Bytes that are never rendered. */
    SETTING_IS_LOGIN,  /* FILE=USER:SECRET, where only FILE is a word. */
};

enum {
    SETTING_REQUIRED = 1 << 0,
    SETTING_NODE_ONLY = 1 << 1,
    SETTING_MEMBER_ONLY = 1 << 2,
    /* The services' files that get this key under the same name. */
    SETTING_FOR_LAUNCHER = 1 << 3,
    SETTING_FOR_AGENT = 1 << 4,
    SETTING_FOR_TCD = 1 << 5,
    /* When a change takes effect. Without either flag, that is when the service starts. */
    SETTING_AT_ONCE = 1 << 6,
    SETTING_AT_BOOT = 1 << 7,
    SETTING_AFFECTS_ACCESS = 1 << 8, /* A wrong value can make the host unreachable. */
    SETTING_FALLS_BACK = 1 << 9,     /* It is a part of SETTING_FALLBACK. */
    SETTING_INTERNAL = 1 << 10,      /* It is not a key of host.conf. */
    SETTING_SECRET = 1 << 11,        /* Only the services may read its file. */
};

struct setting_rule {
    const char *name;
    enum setting_form form;
    unsigned flags;
    unsigned count_max; /* More than 1 for a list. */
    uint32_t min, max;  /* The range of a number, or of a file's size. */
    bool (*is_valid)(const char *word);
    const char *expected; /* Completes "... is not". */
};
const struct setting_rule *setting_rule_of(enum host_setting setting);

/* It points into the record. */
struct host_settings {
    struct view entries[SETTING_COUNT];
    unsigned counts[SETTING_COUNT];
};

struct setting_fault {
    enum host_setting setting; /* SETTING_COUNT if the record as a whole is at fault. */
    char text[400];
};

/* Fills in the fault, and returns STATUS_MALFORMED. */
PRINTF_LIKE(3, 4)
enum status setting_fault_set(struct setting_fault *ret_fault, enum host_setting setting,
                              const char *format, ...);

/* Checks each value, and that the values fit each other and the role. */
WARN_UNUSED enum status host_settings_parse(struct view record, enum image_role role,
                                            struct host_settings *ret_settings,
                                            struct setting_fault *ret_fault);
/* Appends a value to a record, which starts as an empty writer. A list's values are adjacent. */
void host_settings_write(struct writer *record, enum host_setting setting, struct view value);

/* The result is empty if there is no such value. */
struct view host_settings_value(const struct host_settings *settings, enum host_setting setting,
                                unsigned index);
bool host_settings_contain(const struct host_settings *settings, enum host_setting setting,
                           struct view value);

/* A word, and its parts around the first '='. Without one, `left` is the whole word. */
struct setting_word {
    char text[HOST_WORD_SIZE], left[HOST_WORD_SIZE], right[HOST_WORD_SIZE];
};
struct setting_word host_settings_word(const struct host_settings *settings,
                                       enum host_setting setting, unsigned index);
/* The same for any value and separator. */
struct setting_word setting_word_split(struct view value, const char *separator);
/* Reads six pairs of hexadecimal digits, with colons or hyphens between them. */
bool setting_mac_read(const char *text, uint8_t ret_mac[MAC_SIZE]);

/* One of the host's addresses, with its interface as `left`. `right` is ADDRESS/LENGTH or "dhcp".
 */
struct setting_word host_settings_address(const struct host_settings *settings, unsigned index);
/* Where operators find the host, as `right`: its first static address, or else its name. */
struct setting_word host_settings_reach(const struct host_settings *settings);

#endif
