#include "lib/appliance/host_settings.h"

#include "lib/appliance/ceph_names.h"
#include "lib/appliance/drive_survey.h"
#include "lib/appliance/host_network.h"
#include "lib/base/text.h"
#include "lib/base/typed.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define MAGIC "TCCPCFG1"
#define DIGITS "0123456789"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define ALPHANUMERIC LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
#define WORD_CHARACTERS ALPHANUMERIC "-._:/=[]!@%~+"

enum { VLAN_ID_MAX = 4094, NIC_NUMBER_MAX = 99, MTU_MIN = 1280, MTU_MAX = 9216 };
enum { LOGIN_LENGTH_MAX = 512 + 4096 }; /* with a session token */

/* --- single values --- */

static bool consists_of(const char *text, const char *characters)
{
    return *text && !text[strspn(text, characters)];
}

struct setting_word setting_word_split(struct view value, const char *separator)
{
    struct setting_word word = {.text = ""};
    size_t at;

    if (value.size > 0) {
        memcpy(word.text, value.data,
               value.size < HOST_WORD_SIZE ? value.size : HOST_WORD_SIZE - 1);
    }
    at = strcspn(word.text, separator);
    memcpy(word.left, word.text, at);
    if (word.text[at]) {
        memcpy(word.right, word.text + at + 1, strlen(word.text + at));
    }
    return word;
}

/* A leading zero is refused, because libconfuse and `ip` would read the number as octal. */
static bool is_number(const char *text, uint32_t min, uint32_t max)
{
    const unsigned long long number = strtoull(text, NULL, 10);

    return consists_of(text, DIGITS) && (text[0] != '0' || !text[1]) && number >= min &&
           number <= max;
}

static bool is_name(const char *word)
{
    return typed_is_valid(TYPED_MANIFEST_NAME, word, NULL);
}

/* Returns 0 if the word is no address. */
static size_t ip_size(const char *word)
{
    struct ip_address address;

    return ip_address_parse(view_string(word), &address) ? address.size : 0;
}

static bool is_ip(const char *word)
{
    return ip_size(word) != 0;
}

static bool is_ip6(const char *word)
{
    return ip_size(word) == IP6_SIZE;
}

static bool is_dns_name(const char *word)
{
    return consists_of(word, ALPHANUMERIC "-._") && strchr(ALPHANUMERIC, word[0]) &&
           !consists_of(word, DIGITS ".");
}

static bool is_server(const char *word)
{
    return is_ip(word) || is_dns_name(word);
}

static bool is_endpoint(const char *word)
{
    const struct setting_word parts =
        setting_word_split(view_string(word), *word == '[' ? "]" : ":");

    if (*word == '[') {
        return is_ip6(parts.left + 1) && parts.right[0] == ':' &&
               is_number(parts.right + 1, 1, UINT16_MAX);
    }
    return is_server(parts.left) && is_number(parts.right, 1, UINT16_MAX);
}

/* No keyword of `ip`, and no abbreviation of one, has this form. */
static bool is_chosen_name(const char *word, const char *kind)
{
    const size_t length = strlen(kind);

    return strncmp(word, kind, length) == 0 && consists_of(word + length, LOWER DIGITS "-") &&
           !strchr(LOWER, word[length]) && strlen(word) < INTERFACE_NAME_SIZE;
}

static bool is_nic(const char *word)
{
    return (strncmp(word, "eth", 3) == 0 && is_number(word + 3, 0, NIC_NUMBER_MAX)) ||
           is_chosen_name(word, "nic");
}

/* A NIC or a bond, or a VLAN on one. */
static bool is_port(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), ".");

    return (is_nic(parts.left) || is_chosen_name(parts.left, "bond")) &&
           (!strchr(word, '.') || is_number(parts.right, 1, VLAN_ID_MAX)) &&
           strlen(word) < INTERFACE_NAME_SIZE;
}

static bool is_bridge_name(const char *word)
{
    return is_chosen_name(word, "br");
}

static bool is_interface(const char *word)
{
    return is_port(word) || is_bridge_name(word);
}

bool setting_mac_read(const char *text, uint8_t ret_mac[MAC_SIZE])
{
    bool is_valid = strlen(text) == 3 * MAC_SIZE - 1;

    for (size_t i = 0; is_valid && i < MAC_SIZE; i++, text += 3) {
        is_valid = hex_decode((char[]){text[0], text[1], '\0'}, &ret_mac[i], 1) == STATUS_OK &&
                   strchr(":-", text[2]);
    }
    return is_valid;
}

static bool is_named_nic(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");
    uint8_t mac[MAC_SIZE];

    return is_chosen_name(parts.left, "nic") && setting_mac_read(parts.right, mac);
}

static bool is_bond(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");
    struct setting_word mode = setting_word_split(view_string(parts.right), ":");
    bool is_valid = is_chosen_name(parts.left, "bond") &&
                    (strcmp(mode.left, "lacp") == 0 || strcmp(mode.left, "active-backup") == 0);

    for (char *rest = mode.right; is_valid && rest;) {
        is_valid = is_nic(strsep(&rest, "+"));
    }
    return is_valid;
}

static bool is_interface_mtu(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");

    return is_interface(parts.left) && is_number(parts.right, MTU_MIN, MTU_MAX);
}

/* Returns the size of the address in ADDRESS or ADDRESS%INTERFACE, or 0. */
static size_t gateway_size(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "%");

    return !strchr(word, '%') || is_interface(parts.right) ? ip_size(parts.left) : 0;
}

static bool is_gateway4(const char *word)
{
    return gateway_size(word) == IP4_SIZE;
}

static bool is_gateway6(const char *word)
{
    return gateway_size(word) == IP6_SIZE;
}

/* Returns the size of the address of a network, or 0. No bits may be set after its prefix. */
static size_t network_size(const char *word)
{
    struct ip_prefix prefix;
    struct ip_address base;

    if (!ip_prefix_parse(view_string(word), &prefix)) {
        return 0;
    }
    base = ip_prefix_base(&prefix);
    return view_equal(ip_address_view(&base), ip_address_view(&prefix.address)) ? base.size : 0;
}

static bool is_route(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");

    return network_size(parts.left) != 0 && network_size(parts.left) == gateway_size(parts.right);
}

static bool is_serial(const char *word)
{
    return consists_of(word, ALPHANUMERIC "-._") && strlen(word) < DRIVE_SERIAL_SIZE;
}

static bool is_own_address(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");
    const struct setting_word prefix =
        setting_word_split(view_string(*parts.right ? parts.right : word), "/");

    return (!*parts.right || is_interface(parts.left)) &&
           (strcmp(prefix.text, "dhcp") == 0 ||
            is_number(prefix.right, 1, 8 * (uint32_t)ip_size(prefix.left)));
}

static bool is_bridge(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");

    return is_bridge_name(word) || (is_bridge_name(parts.left) && is_port(parts.right));
}

static bool is_network(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");

    return typed_is_valid(TYPED_NAME, parts.left, NULL) && is_bridge_name(parts.right);
}

static bool is_hosts_entry(const char *word)
{
    const struct setting_word parts = setting_word_split(view_string(word), "=");

    return is_dns_name(parts.left) && is_ip(parts.right);
}

static bool is_image_network(const char *word)
{
    return network_size(word + (*word == '!')) != 0 || strcmp(word, "public") == 0;
}

/* The diagnosis needs the notices. Nothing promises that debug lines are free of guests' data. */
static bool is_log_level(const char *word)
{
    return strcmp(word, "notice") == 0 || strcmp(word, "info") == 0;
}

static bool is_store_url(const char *word)
{
    return strncmp(word, "https://", 8) == 0 && word[8] != '/' &&
           consists_of(word + 8, ALPHANUMERIC "-._:/[]~");
}

static bool is_region(const char *word)
{
    return consists_of(word, LOWER DIGITS "-") && strlen(word) <= NAME_LENGTH_MAX;
}

static bool is_storage_name(const char *word)
{
    return typed_is_valid(TYPED_NAME, word, NULL);
}

static bool is_login(struct view value)
{
    const struct setting_word word = setting_word_split(value, "=");
    const size_t length = strlen(word.left);

    return (strcmp(word.left, "nodes") == 0 ||
            (length == 2 * (size_t)SHA256_SIZE && consists_of(word.left, DIGITS "abcdef"))) &&
           strchr(word.right, ':') && value.size <= length + 1 + LOGIN_LENGTH_MAX;
}

/* --- the keys --- */

enum {
    ACCESS = SETTING_AT_BOOT | SETTING_AFFECTS_ACCESS | SETTING_FALLS_BACK,
    LAUNCHER = SETTING_NODE_ONLY | SETTING_FOR_LAUNCHER,
    AGENT = SETTING_NODE_ONLY | SETTING_FOR_AGENT,
    TCD = SETTING_MEMBER_ONLY | SETTING_FOR_TCD,
    ATTESTERS = SETTING_FOR_AGENT | SETTING_FOR_TCD,
};

#define WORDS(name, flags, count, check, expected)                                                 \
    {                                                                                              \
        name, SETTING_IS_WORD, flags, count, 0, 0, check, expected                                 \
    }
#define NUMBER(name, flags, min, max)                                                              \
    {                                                                                              \
        name, SETTING_IS_NUMBER, flags, 1, min, max, NULL, NULL                                    \
    }
#define BYTES(name, form, flags, count, max)                                                       \
    {                                                                                              \
        name, form, flags, count, 1, max, NULL, NULL                                               \
    }

static const struct setting_rule rules[SETTING_COUNT] = {
    [SETTING_NAME] =
        WORDS("name", SETTING_REQUIRED, 1, is_name, "a name of up to 63 letters, digits and -_."),
    [SETTING_HOST_KEY] = BYTES("host-key", SETTING_IS_KEY, SETTING_INTERNAL, 1, 0),
    [SETTING_FALLBACK] = BYTES("fallback", SETTING_IS_OPAQUE, SETTING_INTERNAL, 1, 0),
    [SETTING_FALLBACK_BOOT] = BYTES("fallback-boot", SETTING_IS_OPAQUE, SETTING_INTERNAL, 1, 0),
    [SETTING_OPERATORS] =
        BYTES("operators", SETTING_IS_KEY, SETTING_REQUIRED | SETTING_AT_ONCE, 64, 0),
    [SETTING_NIC] = WORDS("nic", ACCESS, 1, is_interface, "like eth0, nic0, bond0, eth0.7 or br0"),
    [SETTING_ADDRESSES] = WORDS("addresses", SETTING_REQUIRED | ACCESS, HOST_ADDRESS_COUNT_MAX,
                                is_own_address, "like 192.0.2.5/24, eth1=192.0.2.5/24 or dhcp"),
    [SETTING_GATEWAY] =
        WORDS("gateway", ACCESS, 1, is_gateway4, "an IPv4 address, with or without %INTERFACE"),
    [SETTING_GATEWAY6] =
        WORDS("gateway6", ACCESS, 1, is_gateway6, "an IPv6 address, with or without %INTERFACE"),
    [SETTING_MTU] = NUMBER("mtu", ACCESS, MTU_MIN, MTU_MAX),
    [SETTING_BRIDGES] =
        WORDS("bridges", SETTING_NODE_ONLY | SETTING_AT_BOOT | SETTING_FALLS_BACK,
              HOST_BRIDGE_COUNT_MAX, is_bridge, "like br0=eth1, br-dmz=eth0.7 or br2"),
    [SETTING_NAME_SERVERS] = WORDS("name-servers", SETTING_AT_ONCE, 3, is_ip, "an IP address"),
    [SETTING_HOSTS] =
        WORDS("hosts", SETTING_AT_ONCE, 256, is_hosts_entry, "like tc1.example=192.0.2.1"),
    [SETTING_TIME_SERVERS] =
        WORDS("time-servers", SETTING_AT_ONCE, 8, is_server, "a host name or an IP address"),
    [SETTING_EK_CERTIFICATE] = BYTES("ek-certificate", SETTING_IS_FILE, ATTESTERS, 1, 64 << 10),
    [SETTING_LOG_LEVEL] =
        WORDS("log-level", ATTESTERS | SETTING_FOR_LAUNCHER, 1, is_log_level, "notice or info"),
    [SETTING_COORDINATORS] = WORDS("coordinators", AGENT, 16, is_endpoint, "HOST:PORT"),
    [SETTING_NETWORKS] =
        WORDS("networks", LAUNCHER | SETTING_FALLS_BACK, 64, is_network, "like lan=br0"),
    [SETTING_MIGRATION_ADDRESS] =
        WORDS("migration-address", AGENT | SETTING_FALLS_BACK, 1, is_endpoint, "HOST:PORT"),
    [SETTING_MEMORY_MIB_MAX] = NUMBER("memory-mib-max", LAUNCHER, 1, UINT32_MAX),
    [SETTING_VM_COUNT_MAX] = NUMBER("vm-count-max", LAUNCHER, 1, 1024),
    [SETTING_DISK_SPACE_MIB] = NUMBER("disk-space-mib", AGENT, 0, UINT32_MAX),
    [SETTING_IMAGE_CACHE_MIB] = NUMBER("image-cache-mib", AGENT, 0, UINT32_MAX),
    [SETTING_IMAGE_PATIENCE_S] = NUMBER("image-patience-s", AGENT, 2, 86400),
    [SETTING_IMAGE_NETWORKS] = WORDS("image-networks", AGENT, 64, is_image_network,
                                     "like public, 10.1.0.0/16 or !10.1.0.1"),
    [SETTING_IMAGE_CA] = BYTES("image-ca", SETTING_IS_FILE, AGENT, 1, 512 << 10),
    [SETTING_BUNDLE] = BYTES("bundle", SETTING_IS_FILE, TCD | SETTING_AT_ONCE, 1, 2 << 20),
    [SETTING_LISTEN] = WORDS("listen", TCD | SETTING_FALLS_BACK, 1, is_endpoint, "HOST:PORT"),
    [SETTING_RAFT_LISTEN] =
        WORDS("raft-listen", TCD | SETTING_FALLS_BACK, 1, is_endpoint, "HOST:PORT"),
    [SETTING_VERIFIER_THREADS] = NUMBER("verifier-threads", TCD, 1, 64),
    [SETTING_IMAGE_STORE] = WORDS("image-store", TCD, 1, is_store_url,
                                  "a URL like https://HOST/PATH, without a user or a query"),
    [SETTING_IMAGE_STORE_REGION] = WORDS("image-store-region", TCD, 1, is_region, "like us-east-1"),
    [SETTING_IMAGE_STORE_CA] = BYTES("image-store-ca", SETTING_IS_FILE, TCD, 1, 32 << 10),
    [SETTING_IMAGE_STORE_LOGINS] = BYTES("image-store-logins", SETTING_IS_LOGIN,
                                         SETTING_MEMBER_ONLY | SETTING_AT_ONCE, 2048, 0),
    [SETTING_NICS] = WORDS("nics", ACCESS, HOST_NIC_COUNT_MAX, is_named_nic,
                           "like nic0=52:54:00:12:34:56 or nic-a=52:54:00:12:34:56"),
    [SETTING_BONDS] = WORDS("bonds", ACCESS, HOST_BOND_COUNT_MAX, is_bond,
                            "like bond0=lacp:eth0+eth1 or bond1=active-backup:nic0+nic1"),
    [SETTING_MTUS] = WORDS("mtus", ACCESS, 128, is_interface_mtu,
                           "like eth0=9000, with an MTU from 1280 to 9216"),
    [SETTING_ROUTES] =
        WORDS("routes", ACCESS, HOST_ROUTE_COUNT_MAX, is_route,
              "like 10.0.0.0/8=192.0.2.9, with a network and a gateway of one family"),
    [SETTING_SECURE_BOOT_KEYS] =
        BYTES("secure-boot-keys", SETTING_IS_FILE, SETTING_AT_ONCE, 1, 32 << 10),
    [SETTING_MIRROR] = WORDS("mirror", SETTING_AT_ONCE, 2, is_serial,
                             "a drive's serial number as `tccpctl host status` shows it"),
    [SETTING_CEPH_POOL] = WORDS("ceph-pool", AGENT, 1, ceph_name_is_valid, CEPH_NAME_FORM),
    [SETTING_CEPH_MONITORS] = WORDS("ceph-monitors", AGENT, CEPH_MONITOR_COUNT_MAX,
                                    ceph_monitor_is_valid, CEPH_MONITOR_FORM),
    [SETTING_CEPH_USER] = WORDS("ceph-user", AGENT, 1, ceph_name_is_valid, CEPH_NAME_FORM),
    [SETTING_CEPH_KEY_FILE] =
        BYTES("ceph-key-file", SETTING_IS_FILE, AGENT | SETTING_SECRET, 1, 16 << 10),
    [SETTING_STORAGE_NAME] = WORDS("storage-name", AGENT, 1, is_storage_name, "a name like ceph-1"),
    [SETTING_SYSLOG_SERVER] =
        WORDS("syslog-server", SETTING_AT_ONCE, 1, is_endpoint, "HOST:PORT, like 192.0.2.1:514"),
};

const struct setting_rule *setting_rule_of(enum host_setting setting)
{
    ASSERT(setting < SETTING_COUNT);
    return &rules[setting];
}

/* --- reading values --- */

struct view host_settings_value(const struct host_settings *settings, enum host_setting setting,
                                unsigned index)
{
    struct reader reader = reader_of(settings->entries[setting]);
    struct view value = {0};

    for (unsigned i = 0; i <= index; i++) {
        (void)reader_sized16(&reader, HOST_WORD_SIZE);
        value = reader_sized32(&reader, HOST_SETTINGS_SIZE_MAX);
    }
    return value;
}

bool host_settings_contain(const struct host_settings *settings, enum host_setting setting,
                           struct view value)
{
    for (unsigned i = 0; i < settings->counts[setting]; i++) {
        if (view_equal(host_settings_value(settings, setting, i), value)) {
            return true;
        }
    }
    return false;
}

struct setting_word host_settings_word(const struct host_settings *settings,
                                       enum host_setting setting, unsigned index)
{
    return setting_word_split(host_settings_value(settings, setting, index), "=");
}

struct setting_word host_settings_address(const struct host_settings *settings, unsigned index)
{
    const struct setting_word nic = host_settings_word(settings, SETTING_NIC, 0);
    struct setting_word address = host_settings_word(settings, SETTING_ADDRESSES, index);

    if (!*address.right) {
        memcpy(address.right, address.text, sizeof address.right);
        (void)snprintf(address.left, sizeof address.left, "%s", *nic.text ? nic.text : "eth0");
    }
    return address;
}

struct setting_word host_settings_reach(const struct host_settings *settings)
{
    struct setting_word word;

    for (unsigned i = 0; i < settings->counts[SETTING_ADDRESSES]; i++) {
        word = host_settings_address(settings, i);
        if (strcmp(word.right, "dhcp") != 0) {
            return word;
        }
    }
    word = host_settings_word(settings, SETTING_NAME, 0);
    memcpy(word.right, word.text, sizeof word.right);
    return word;
}

/* --- checking --- */

enum status setting_fault_set(struct setting_fault *ret_fault, enum host_setting setting,
                              const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(ret_fault->text, sizeof ret_fault->text, format, arguments);
    va_end(arguments);
    for (char *at = ret_fault->text; *at; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
    ret_fault->setting = setting;
    return STATUS_MALFORMED;
}

static enum status value_check(enum host_setting setting, struct view value,
                               struct setting_fault *ret_fault)
{
    const struct setting_rule *rule = &rules[setting];
    const struct setting_word word = setting_word_split(value, "=");
    const bool is_word = strlen(word.text) == value.size && consists_of(word.text, WORD_CHARACTERS);

    switch (rule->form) {
    case SETTING_IS_WORD:
        return is_word && rule->is_valid(word.text)
                   ? STATUS_OK
                   : setting_fault_set(ret_fault, setting, "\"%.100s\" is not %s", word.text,
                                       rule->expected);
    case SETTING_IS_NUMBER:
        return is_word && is_number(word.text, rule->min, rule->max)
                   ? STATUS_OK
                   : setting_fault_set(ret_fault, setting,
                                       "\"%.100s\" is not a plain decimal number from %u to %u",
                                       word.text, rule->min, rule->max);
    case SETTING_IS_KEY:
        return value.size == SHA256_SIZE
                   ? STATUS_OK
                   : setting_fault_set(ret_fault, setting, "a key has the wrong size");
    case SETTING_IS_FILE:
        return value.size >= rule->min && value.size <= rule->max
                   ? STATUS_OK
                   : setting_fault_set(ret_fault, setting,
                                       "the file is empty, or larger than %u KiB", rule->max >> 10);
    case SETTING_IS_OPAQUE:
        return STATUS_OK;
    case SETTING_IS_LOGIN:
        return is_login(value)
                   ? STATUS_OK
                   : setting_fault_set(ret_fault, setting,
                                       "the file %.70s must hold USER:SECRET, and be named "
                                       "\"nodes\" or by a customer's whole key id",
                                       word.left);
    }
    return STATUS_MALFORMED;
}

static enum status entry_read(struct reader *reader, enum image_role role,
                              struct host_settings *settings, struct setting_fault *ret_fault)
{
    const uint8_t *start = reader->at;
    const struct view name = reader_sized16(reader, HOST_WORD_SIZE);
    const struct view value = reader_sized32(reader, HOST_SETTINGS_SIZE_MAX);
    enum host_setting setting = 0;
    struct view *entries;

    if (reader->bad) {
        return setting_fault_set(ret_fault, SETTING_COUNT, "it is cut short");
    }
    while (!view_equal(name, view_string(rules[setting].name))) {
        if (++setting == SETTING_COUNT) {
            return setting_fault_set(ret_fault, setting, "this version does not know the key %.64s",
                                     setting_word_split(name, "").text);
        }
    }
    if (rules[setting].flags & (role == IMAGE_NODE ? SETTING_MEMBER_ONLY : SETTING_NODE_ONLY)) {
        return setting_fault_set(ret_fault, setting, "this key does not apply to a %s",
                                 image_role_name(role));
    }
    entries = &settings->entries[setting];
    if (settings->counts[setting]++ == 0) {
        entries->data = start;
    }
    if (entries->data + entries->size != start ||
        settings->counts[setting] > rules[setting].count_max) {
        return setting_fault_set(ret_fault, setting, "give it once, with at most %u values",
                                 rules[setting].count_max);
    }
    entries->size += (size_t)(reader->at - start);
    return value_check(setting, value, ret_fault);
}

static enum status mirror_check(const struct host_settings *settings,
                                struct setting_fault *ret_fault)
{
    return settings->counts[SETTING_MIRROR] == 1 ||
                   (settings->counts[SETTING_MIRROR] == 2 &&
                    strcasecmp(host_settings_word(settings, SETTING_MIRROR, 0).text,
                               host_settings_word(settings, SETTING_MIRROR, 1).text) == 0)
               ? setting_fault_set(ret_fault, SETTING_MIRROR,
                                   "give the serial numbers of two different drives")
               : STATUS_OK;
}

/* The agent would refuse to start with only a part of them. */
static enum status ceph_check(const struct host_settings *settings, struct setting_fault *ret_fault)
{
    static const enum host_setting needed[] = {SETTING_CEPH_POOL, SETTING_CEPH_MONITORS,
                                               SETTING_CEPH_KEY_FILE};
    const bool has_any = settings->counts[SETTING_CEPH_POOL] > 0 ||
                         settings->counts[SETTING_CEPH_MONITORS] > 0 ||
                         settings->counts[SETTING_CEPH_KEY_FILE] > 0;

    for (size_t i = 0; has_any && i < ARRAY_SIZE(needed); i++) {
        if (settings->counts[needed[i]] == 0) {
            return setting_fault_set(
                ret_fault, needed[i],
                "a Ceph pool needs ceph-pool, ceph-monitors and ceph-key-file");
        }
    }
    return STATUS_OK;
}

enum status host_settings_parse(struct view record, enum image_role role,
                                struct host_settings *ret_settings, struct setting_fault *ret_fault)
{
    struct reader reader = reader_of(record);
    struct host_settings settings = {.counts = {0}};
    struct host_network network;

    if (record.size > HOST_SETTINGS_SIZE_MAX ||
        !view_equal(reader_view(&reader, strlen(MAGIC)), view_string(MAGIC))) {
        return setting_fault_set(ret_fault, SETTING_COUNT, "it was not written by `tccpctl host`");
    }
    while (reader.left > 0) {
        TRY(entry_read(&reader, role, &settings, ret_fault));
    }
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if ((rules[setting].flags & SETTING_REQUIRED) && settings.counts[setting] == 0) {
            return setting_fault_set(ret_fault, setting, "a value is required");
        }
    }
    TRY(host_network_plan(&settings, &network, ret_fault));
    TRY(mirror_check(&settings, ret_fault));
    TRY(ceph_check(&settings, ret_fault));
    *ret_settings = settings;
    return STATUS_OK;
}

void host_settings_write(struct writer *record, enum host_setting setting, struct view value)
{
    if (record->size == 0) {
        writer_view(record, view_string(MAGIC));
    }
    writer_sized16(record, view_string(setting_rule_of(setting)->name));
    writer_sized32(record, value);
}
