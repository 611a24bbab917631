#include "lib/appliance/host_settings.h"

#include "lib/base/ip.h"
#include "lib/base/typed.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAGIC "TCCPCFG1"
#define DIGITS "0123456789"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define ALPHANUMERIC LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
#define WORD_CHARACTERS ALPHANUMERIC "-._:/=[]!@%~+"

enum { INTERFACE_LENGTH_MAX = 15, VLAN_ID_MAX = 4094, NIC_NUMBER_MAX = 99 };
enum { LOGIN_LENGTH_MAX = 512 + 4096 }; /* with a session token */

/* --- single values --- */

static bool consists_of(const char *text, const char *characters)
{
    return *text && !text[strspn(text, characters)];
}

static struct setting_word word_split(struct view value, const char *separator)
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

static bool is_ip4(const char *word)
{
    return ip_size(word) == IP4_SIZE;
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
    const struct setting_word parts = word_split(view_string(word), *word == '[' ? "]" : ":");

    if (*word == '[') {
        return is_ip6(parts.left + 1) && parts.right[0] == ':' &&
               is_number(parts.right + 1, 1, UINT16_MAX);
    }
    return is_server(parts.left) && is_number(parts.right, 1, UINT16_MAX);
}

static bool is_nic_or_vlan(const char *word)
{
    const struct setting_word parts = word_split(view_string(word), ".");

    return strncmp(word, "eth", 3) == 0 && is_number(parts.left + 3, 0, NIC_NUMBER_MAX) &&
           (!strchr(word, '.') || is_number(parts.right, 1, VLAN_ID_MAX));
}

/* No keyword of `ip`, and no abbreviation of one, has this form. */
static bool is_bridge_name(const char *word)
{
    return strncmp(word, "br", 2) == 0 && consists_of(word + 2, LOWER DIGITS "-") &&
           !strchr(LOWER, word[2]) && strlen(word) <= INTERFACE_LENGTH_MAX;
}

static bool is_interface(const char *word)
{
    return is_nic_or_vlan(word) || is_bridge_name(word);
}

static bool is_own_address(const char *word)
{
    const struct setting_word parts = word_split(view_string(word), "=");
    const struct setting_word prefix =
        word_split(view_string(*parts.right ? parts.right : word), "/");

    return (!*parts.right || is_interface(parts.left)) &&
           is_number(prefix.right, 1, 8 * (uint32_t)ip_size(prefix.left));
}

static bool is_bridge(const char *word)
{
    const struct setting_word parts = word_split(view_string(word), "=");

    return is_bridge_name(word) || (is_bridge_name(parts.left) && is_nic_or_vlan(parts.right));
}

static bool is_network(const char *word)
{
    const struct setting_word parts = word_split(view_string(word), "=");

    return typed_is_valid(TYPED_NAME, parts.left, NULL) && is_bridge_name(parts.right);
}

static bool is_hosts_entry(const char *word)
{
    const struct setting_word parts = word_split(view_string(word), "=");

    return is_dns_name(parts.left) && is_ip(parts.right);
}

static bool is_image_network(const char *word)
{
    struct ip_prefix prefix;
    struct ip_address base;

    if (!ip_prefix_parse(view_string(word + (*word == '!')), &prefix)) {
        return strcmp(word, "public") == 0;
    }
    base = ip_prefix_base(&prefix);
    return view_equal(ip_address_view(&base), ip_address_view(&prefix.address));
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

static bool is_login(struct view value)
{
    const struct setting_word word = word_split(value, "=");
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
    [SETTING_NIC] = WORDS("nic", ACCESS, 1, is_interface, "like eth0, eth0.7 or br0"),
    [SETTING_ADDRESSES] = WORDS("addresses", SETTING_REQUIRED | ACCESS, HOST_ADDRESS_COUNT_MAX,
                                is_own_address, "like 192.0.2.5/24 or eth1=192.0.2.5/24"),
    [SETTING_GATEWAY] = WORDS("gateway", ACCESS, 1, is_ip4, "an IPv4 address"),
    [SETTING_GATEWAY6] = WORDS("gateway6", ACCESS, 1, is_ip6, "an IPv6 address"),
    [SETTING_MTU] = NUMBER("mtu", ACCESS, 1280, 9216),
    [SETTING_BRIDGES] = WORDS("bridges", SETTING_NODE_ONLY | SETTING_AT_BOOT | SETTING_FALLS_BACK,
                              64, is_bridge, "like br0=eth1, br-dmz=eth0.7 or br2"),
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
    return word_split(host_settings_value(settings, setting, index), "=");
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

/* --- checking --- */

PRINTF_LIKE(3, 4)
static enum status fault(struct setting_fault *ret_fault, enum host_setting setting,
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
    const struct setting_word word = word_split(value, "=");
    const bool is_word = strlen(word.text) == value.size && consists_of(word.text, WORD_CHARACTERS);

    switch (rule->form) {
    case SETTING_IS_WORD:
        return is_word && rule->is_valid(word.text)
                   ? STATUS_OK
                   : fault(ret_fault, setting, "\"%.100s\" is not %s", word.text, rule->expected);
    case SETTING_IS_NUMBER:
        return is_word && is_number(word.text, rule->min, rule->max)
                   ? STATUS_OK
                   : fault(ret_fault, setting,
                           "\"%.100s\" is not a plain decimal number from %u to %u", word.text,
                           rule->min, rule->max);
    case SETTING_IS_KEY:
        return value.size == SHA256_SIZE ? STATUS_OK
                                         : fault(ret_fault, setting, "a key has the wrong size");
    case SETTING_IS_FILE:
        return value.size >= rule->min && value.size <= rule->max
                   ? STATUS_OK
                   : fault(ret_fault, setting, "the file is empty, or larger than %u KiB",
                           rule->max >> 10);
    case SETTING_IS_OPAQUE:
        return STATUS_OK;
    case SETTING_IS_LOGIN:
        return is_login(value) ? STATUS_OK
                               : fault(ret_fault, setting,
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
        return fault(ret_fault, SETTING_COUNT, "it is cut short");
    }
    while (!view_equal(name, view_string(rules[setting].name))) {
        if (++setting == SETTING_COUNT) {
            return fault(ret_fault, setting, "this version does not know the key %.64s",
                         word_split(name, "").text);
        }
    }
    if (rules[setting].flags & (role == IMAGE_NODE ? SETTING_MEMBER_ONLY : SETTING_NODE_ONLY)) {
        return fault(ret_fault, setting, "this key does not apply to a %s", image_role_name(role));
    }
    entries = &settings->entries[setting];
    if (settings->counts[setting]++ == 0) {
        entries->data = start;
    }
    if (entries->data + entries->size != start ||
        settings->counts[setting] > rules[setting].count_max) {
        return fault(ret_fault, setting, "give it once, with at most %u values",
                     rules[setting].count_max);
    }
    entries->size += (size_t)(reader->at - start);
    return value_check(setting, value, ret_fault);
}

/* Counts the words of a list that have this text on the left, or the right, of their '='. */
static unsigned part_count(const struct host_settings *settings, enum host_setting setting,
                           bool is_left, const char *text)
{
    unsigned count = 0;

    for (unsigned i = 0; i < settings->counts[setting]; i++) {
        const struct setting_word word = host_settings_word(settings, setting, i);

        count += strcmp(is_left ? word.left : word.right, text) == 0;
    }
    return count;
}

static enum status bridges_check(const struct host_settings *settings,
                                 struct setting_fault *ret_fault)
{
    for (unsigned i = 0; i < settings->counts[SETTING_BRIDGES]; i++) {
        const struct setting_word bridge = host_settings_word(settings, SETTING_BRIDGES, i);

        if (part_count(settings, SETTING_BRIDGES, true, bridge.left) > 1 ||
            (*bridge.right && part_count(settings, SETTING_BRIDGES, false, bridge.right) > 1)) {
            return fault(ret_fault, SETTING_BRIDGES,
                         "%s shares its name or its port with another bridge", bridge.text);
        }
    }
    for (unsigned i = 0; i < settings->counts[SETTING_NETWORKS]; i++) {
        const struct setting_word network = host_settings_word(settings, SETTING_NETWORKS, i);

        if (part_count(settings, SETTING_NETWORKS, true, network.left) > 1) {
            return fault(ret_fault, SETTING_NETWORKS, "%s is given twice", network.left);
        }
        if (part_count(settings, SETTING_BRIDGES, true, network.right) == 0) {
            return fault(ret_fault, SETTING_NETWORKS, "add %s to bridges", network.right);
        }
    }
    return STATUS_OK;
}

static enum status addresses_check(const struct host_settings *settings,
                                   struct setting_fault *ret_fault)
{
    for (unsigned i = 0; i < settings->counts[SETTING_ADDRESSES]; i++) {
        const struct setting_word address = host_settings_address(settings, i);

        if (part_count(settings, SETTING_BRIDGES, false, address.left) > 0) {
            return fault(
                ret_fault, SETTING_ADDRESSES,
                "%s is a bridge's port, where an address does not work; set nic to that bridge",
                address.left);
        }
        if (is_bridge_name(address.left) &&
            part_count(settings, SETTING_BRIDGES, true, address.left) == 0) {
            return fault(ret_fault, SETTING_ADDRESSES, "add %s to bridges", address.left);
        }
    }
    return STATUS_OK;
}

static enum status gateway_check(const struct host_settings *settings, enum host_setting setting,
                                 struct setting_fault *ret_fault)
{
    struct ip_address gateway;
    struct ip_prefix prefix;

    if (!ip_address_parse(host_settings_value(settings, setting, 0), &gateway) ||
        view_begins_with(view_string(ip_address_show(&gateway).text), "fe80:")) {
        return STATUS_OK;
    }
    for (unsigned i = 0; i < settings->counts[SETTING_ADDRESSES]; i++) {
        if (ip_prefix_parse(view_string(host_settings_address(settings, i).right), &prefix) &&
            ip_prefix_contains(&prefix, &gateway)) {
            return STATUS_OK;
        }
    }
    return fault(ret_fault, setting, "%s is not in the network of any of the addresses",
                 ip_address_show(&gateway).text);
}

enum status host_settings_parse(struct view record, enum image_role role,
                                struct host_settings *ret_settings, struct setting_fault *ret_fault)
{
    struct reader reader = reader_of(record);
    struct host_settings settings = {.counts = {0}};

    if (record.size > HOST_SETTINGS_SIZE_MAX ||
        !view_equal(reader_view(&reader, strlen(MAGIC)), view_string(MAGIC))) {
        return fault(ret_fault, SETTING_COUNT, "it was not written by `tccpctl host`");
    }
    while (reader.left > 0) {
        TRY(entry_read(&reader, role, &settings, ret_fault));
    }
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if ((rules[setting].flags & SETTING_REQUIRED) && settings.counts[setting] == 0) {
            return fault(ret_fault, setting, "a value is required");
        }
    }
    TRY(bridges_check(&settings, ret_fault));
    TRY(addresses_check(&settings, ret_fault));
    TRY(gateway_check(&settings, SETTING_GATEWAY, ret_fault));
    TRY(gateway_check(&settings, SETTING_GATEWAY6, ret_fault));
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
