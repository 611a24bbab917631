#include "lib/protocol/cloudinit/boot_volume.h"

#include "lib/base/arithmetic.h"
#include "lib/base/text.h"
#include "lib/protocol/cloudinit/iso9660.h"
#include "lib/protocol/cloudinit/ssh_key.h"
#include "lib/protocol/net/private_network.h"
#include "lib/protocol/types/guest_platform.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum {
    SOURCE_TABLE_FIRST = 100,      /* plus the NIC's number; also the priority of its rule */
    FALLBACK_METRIC_FIRST = 30000, /* likewise; above what network managers give their routes */
    TUNNEL_OVERHEAD = 80,          /* the bytes that wg-quick allows for WireGuard's headers */
};

/* The build makes these from the scripts in this directory. */
extern const char sync_script[], clock_script[], token_script[], keys_script[];
extern const char join_script[], names_script[], peers_script[];

#define PRESHARED_KEY_FILE "tccp-psk"
#define MOUNT_POINT "/run/tccp-volume"

/* The file that is being written, in its place on the volume. */
struct file {
    uint8_t *at;
    const uint8_t *end; /* of the volume */
    bool is_cut;        /* Something did not fit. */
};

static void add(struct file *file, struct view bytes)
{
    file->is_cut |= bytes.size > (size_t)(file->end - file->at);
    if (bytes.size > 0 && !file->is_cut) {
        memcpy(file->at, bytes.data, bytes.size);
        file->at += bytes.size;
    }
}

PRINTF_LIKE(2, 3) static void add_format(struct file *file, const char *format, ...)
{
    const size_t room = (size_t)(file->end - file->at);
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf((char *)file->at, room, format, arguments);
    va_end(arguments);
    file->is_cut |= length < 0 || (size_t)length >= room;
    file->at += file->is_cut ? 0 : length;
}

/* Each line between these two; `after` replaces its newline. If they are YAML's single quotes, a
 * quote inside is doubled. */
static void add_lines(struct file *file, const char *before, struct view lines, const char *after)
{
    for (size_t i = 0; i < lines.size; i++) {
        if (i == 0 || lines.data[i - 1] == '\n') {
            add(file, view_string(before));
        }
        if (lines.data[i] == '\'' && *after == '\'') {
            add(file, view_string("'"));
        }
        add(file, lines.data[i] == '\n' ? view_string(after) : (struct view){lines.data + i, 1});
    }
}

static enum status write_meta_data(struct file *file, const struct boot_volume_content *content)
{
    const struct boot_data *data = &content->data;
    const uint64_t instance = max_u64(content->networks_number, content->user_data_number);

    add_format(file, "instance-id: \"tccp-%s", hex_short(digest_view(&content->vm)).text);
    /* cloud-init configures the network and runs the user data only for a new instance. */
    if (instance > 0) {
        add_format(file, "-%" PRIu64, instance);
    }
    add_format(file, "\"\nlocal-hostname: \"%.*s\"\n", (int)data->host_name.size,
               (const char *)data->host_name.data);
    if (data->ssh_keys.size > 0 && guest_format_has(content->version, FEATURE_TINY_CLOUD_KEYS)) {
        /* cloud-init reads the entries that are lists, and tiny-cloud those with `openssh-key`. */
        add_format(file, "public-keys:\n cloud-init: [");
        add_lines(file, "'", data->ssh_keys, "',");
        add_format(file, "]\n tiny-cloud:\n  openssh-key: |1\n");
        add_lines(file, "   ", data->ssh_keys, "\n");
    } else if (data->ssh_keys.size > 0) {
        add_format(file, "public-keys:\n");
        add_lines(file, "- '", data->ssh_keys, "'\n");
    }
    return STATUS_OK;
}

/* "    KEY: ["A", "B"]", of those that are not empty. */
static void add_list(struct file *file, const char *key, const struct ip_text *items, size_t count)
{
    bool has_begun = false;

    for (size_t i = 0; i < count; i++) {
        if (items[i].text[0]) {
            add_format(file, "%s%s\"%s\"", has_begun ? "" : key, has_begun ? ", " : ": [",
                       items[i].text);
            has_begun = true;
        }
    }
    add_format(file, "%s", has_begun ? "]\n" : "");
}

/* The first card that has a gateway is preferred. */
static void add_route(struct file *file, const char *to, const struct card_address *address,
                      unsigned card)
{
    if (address->gateway.size > 0) {
        add_format(file, "      - {to: \"%s\", via: \"%s\", metric: %u}\n", to,
                   ip_address_show(&address->gateway).text, 100 + card);
    }
}

static void add_card(struct file *file, const struct guest_card *card, unsigned number)
{
    const struct ip_text own[] = {ip_prefix_show(&card->ip4.own), ip_prefix_show(&card->ip6.own)};
    struct ip_text dns[CARD_DNS_COUNT_MAX];

    add_format(file, "    eth%u:\n      match: {macaddress: \"%s\"}\n      set-name: eth%u\n",
               number, mac_show(card->mac).text, number);
    if (!own[0].text[0] && !own[1].text[0]) {
        add_format(file, "      dhcp4: true\n");
    }
    add_list(file, "      addresses", own, ARRAY_SIZE(own));
    if (card->mtu != 0) {
        add_format(file, "      mtu: %u\n", card->mtu);
    }
    if (card->ip4.gateway.size > 0 || card->ip6.gateway.size > 0) {
        add_format(file, "      routes:\n");
        add_route(file, "0.0.0.0/0", &card->ip4, number);
        add_route(file, "::/0", &card->ip6, number);
    }
    for (unsigned i = 0; i < card->dns_count; i++) {
        dns[i] = ip_address_show(&card->dns[i]);
    }
    add_list(file, "      nameservers:\n        addresses", dns, card->dns_count);
}

static bool uses_dhcp(const struct guest_card *card)
{
    return card->ip4.own.address.size == 0 && card->ip6.own.address.size == 0;
}

static const struct card_address *address_of(const struct guest_card *card, bool is_ip6)
{
    return is_ip6 ? &card->ip6 : &card->ip4;
}

/* The NIC has a gateway, but an earlier one may provide the default route of this family. */
static bool is_secondary(const struct guest_card *cards, unsigned number, bool is_ip6)
{
    for (unsigned i = 0; i < number; i++) {
        if (address_of(&cards[i], is_ip6)->gateway.size > 0 || (!is_ip6 && uses_dhcp(&cards[i]))) {
            return address_of(&cards[number], is_ip6)->gateway.size > 0;
        }
    }
    return false;
}

static void add_subnet(struct file *file, const struct guest_card *cards, unsigned number,
                       bool is_ip6)
{
    const struct card_address *address = address_of(&cards[number], is_ip6);

    add_format(file, "        - type: %s\n          address: \"%s\"\n",
               is_ip6 ? "static6" : "static", ip_prefix_show(&address->own).text);
    if (address->gateway.size > 0 && !is_secondary(cards, number, is_ip6)) {
        add_format(file, "          gateway: \"%s\"\n", ip_address_show(&address->gateway).text);
    }
}

/* In cloud-init's format 1. Only netplan gets routes of format 2 right: the NetworkManager renderer
 * fails on those of IPv6, and the ifupdown renderer calls `route`, which images no longer have. */
static void add_physical(struct file *file, const struct guest_card *cards, unsigned number)
{
    const struct guest_card *card = &cards[number];
    const bool has_ip4 = card->ip4.own.address.size > 0;
    struct ip_text dns[CARD_DNS_COUNT_MAX];

    add_format(file, "    - type: physical\n      name: eth%u\n      mac_address: \"%s\"\n", number,
               mac_show(card->mac).text);
    if (card->mtu != 0) {
        add_format(file, "      mtu: %u\n", card->mtu);
    }
    add_format(file, "      subnets:\n");
    if (uses_dhcp(card)) {
        add_format(file, "        - type: dhcp4\n");
    } else {
        add_subnet(file, cards, number, !has_ip4);
    }
    for (unsigned i = 0; i < card->dns_count; i++) {
        dns[i] = ip_address_show(&card->dns[i]);
    }
    add_list(file, "          dns_nameservers", dns, card->dns_count);
    if (has_ip4 && card->ip6.own.address.size > 0) {
        add_subnet(file, cards, number, true);
    }
}

static bool has_addresses(const struct boot_volume_content *content)
{
    for (unsigned i = 0; i < content->card_count; i++) {
        if (!uses_dhcp(&content->cards[i])) {
            return true;
        }
    }
    return false;
}

static enum status write_network_config(struct file *file,
                                        const struct boot_volume_content *content)
{
    if (content->card_count == 0) {
        add_format(file, "config: disabled\nversion: 1\n");
        return STATUS_OK;
    }
    /* With DHCP alone there are no routes, and only format 2 gives netplan the name servers. */
    if (guest_format_has(content->version, FEATURE_ROUTES) && has_addresses(content)) {
        add_format(file, "version: 1\nconfig:\n");
        for (unsigned i = 0; i < content->card_count; i++) {
            add_physical(file, content->cards, i);
        }
        return STATUS_OK;
    }
    add_format(file, "version: 2\nethernets:\n");
    for (unsigned i = 0; i < content->card_count; i++) {
        add_card(file, &content->cards[i], i);
    }
    return STATUS_OK;
}

static enum status write_user_data(struct file *file, const struct boot_volume_content *content)
{
    add(file, content->data.user_data);
    return STATUS_OK;
}

static bool has_secondary(const struct boot_volume_content *content)
{
    for (unsigned i = 0; i < content->card_count; i++) {
        if (is_secondary(content->cards, i, false) || is_secondary(content->cards, i, true)) {
            return true;
        }
    }
    return false;
}

/* A NIC's filter drops packets from another NIC's address, so these must leave by their own. No
 * format of cloud-init has source rules for all renderers, so a script adds them at each boot. */
static void add_source_routes(struct file *file, const struct guest_card *cards, unsigned number,
                              bool is_ip6)
{
    const struct card_address *address = address_of(&cards[number], is_ip6);
    const struct ip_text gateway = ip_address_show(&address->gateway);
    const unsigned table = SOURCE_TABLE_FIRST + number;
    const char *ip = is_ip6 ? "    ip -6" : "    ip -4";
    struct ip_prefix subnet = address->own;

    if (!is_secondary(cards, number, is_ip6)) {
        return;
    }
    subnet.address = ip_prefix_base(&address->own);
    add_format(file, "%s route replace %s dev eth%u table %u\n", ip, ip_prefix_show(&subnet).text,
               number, table);
    add_format(file, "%s route replace default via %s dev eth%u table %u\n", ip, gateway.text,
               number, table);
    add_format(file, "%s route replace default via %s dev eth%u metric %u\n", ip, gateway.text,
               number, FALLBACK_METRIC_FIRST + number);
    add_format(file, "%s rule add from %s table %u priority %u\n", ip,
               ip_address_show(&address->own.address).text, table, table);
}

static enum status write_private_settings(struct file *file,
                                          const struct boot_volume_content *content)
{
    const struct guest_card *first = &content->cards[0];
    const struct ip_address address = private_address_of(&first->ip4.own.address);

    add_format(file, "network=%s\naddress=%s\nmtu=%d\npreshared_key=%s\nnameservers='",
               content->private_network, ip_address_show(&address).text,
               (first->mtu ?: CARD_MTU_DEFAULT) - TUNNEL_OVERHEAD,
               content->data.preshared_key.size > 0 ? PRESHARED_KEY_FILE : "");
    for (unsigned i = 0; i < content->card_count; i++) {
        for (unsigned j = 0; j < content->cards[i].dns_count; j++) {
            add_format(file, " %s", ip_address_show(&content->cards[i].dns[j]).text);
        }
    }
    add_format(file, "'\n");
    return STATUS_OK;
}

static enum status write_preshared_key(struct file *file, const struct boot_volume_content *content)
{
    add(file, content->data.preshared_key);
    return STATUS_OK;
}

/* The volume holds keys, so only root may read it. */
static void add_join(struct file *file)
{
    add_format(file,
               "    mkdir -p " MOUNT_POINT "\n"
               "    mount -t iso9660 -o ro,mode=0400,dmode=0500 LABEL=CIDATA " MOUNT_POINT "\n"
               "    sh " MOUNT_POINT "/tccp-join\n");
}

static void add_installer(struct file *file, const char *path, const char *script)
{
    add_format(file, "    cat >%s <<'END'\n", path);
    add_lines(file, "    ", view_string(script), "\n");
    add_format(file, "    END\n    chmod 755 %s\n", path);
}

/* Nothing is written to the guest's disk. An owner may have masked the unit, and cloud-init would
 * report the failure to start it. It also waits for any process that has its pipes open. */
static void add_clock_service(struct file *file)
{
    add_installer(file, "/run/tccp-clock", clock_script);
    add_format(file,
               "    if [ -d /run/systemd/system ]; then\n"
               "        systemd-run --no-block --unit tccp-clock /bin/sh /run/tccp-clock || :\n"
               "    else\n"
               "        setsid /bin/sh /run/tccp-clock &\n"
               "    fi </dev/null >/dev/null 2>&1\n");
}

static void add_key_list(struct file *file, const char *function, struct view keys)
{
    add_format(file, "    %s() { cat <<'END'\n", function);
    add_lines(file, "    ", keys, "\n");
    add_format(file, "    END\n    }\n");
}

/* The script ends here, where the list is recorded as applied, because formats differ in that. */
static void add_key_updater(struct file *file, const struct boot_volume_content *content)
{
    add_format(file,
               "- type: text/cloud-boothook\n  content: |\n    #!/bin/sh\n"
               "    instance=tccp-%s user_data_number=%" PRIu64 "\n",
               hex_short(digest_view(&content->vm)).text, content->user_data_number);
    add_key_list(file, "launch_keys", content->launch_keys);
    add_key_list(file, "keys", content->data.ssh_keys);
    add_lines(file, "    ", view_string(keys_script), "\n");
    /* A first boot that is repeated may have installed keys that the owner has removed since. */
    if (guest_format_has(content->version, FEATURE_SYNCED_SETUP)) {
        add_format(file, "    remove_keys\n    sync\n");
    }
    add_format(file, "    keys >\"$applied.new\"\n    sync \"$applied.new\"\n"
                     "    mv \"$applied.new\" \"$applied\"\n");
}

/* The script is a part of its own, because a `bootcmd` in the user data would replace ours. */
static enum status write_vendor_data(struct file *file, const struct boot_volume_content *content)
{
    const bool updates_keys =
        content->is_changed ||
        (content->networks_number > 0 && guest_format_has(content->version, FEATURE_BOOT_CHANGE));
    const bool has_clock = guest_format_has(content->version, FEATURE_CLOCK);
    const bool is_archive =
        has_clock || content->has_token_port || updates_keys ||
        (guest_format_has(content->version, FEATURE_ROUTES) && has_secondary(content));
    const char *indent = is_archive ? "    " : "";
    OWN(secret) struct secret private_key = {0};
    struct ssh_public_key public_key;

    TRY(ssh_host_key_public(content->key, &content->vm, &public_key));
    TRY(ssh_host_key_private(content->key, &content->vm, &private_key));
    if (is_archive) {
        add_format(file, "#cloud-config-archive\n");
        if (guest_format_has(content->version, FEATURE_SYNCED_SETUP)) {
            add_format(file, "- type: text/cloud-boothook\n  content: |\n    #!/bin/sh\n");
            add_lines(file, "    ", view_string(sync_script), "\n");
        }
        if (updates_keys) {
            add_key_updater(file, content);
        }
        add_format(file, "- type: text/cloud-boothook\n  content: |\n    #!/bin/sh\n");
        for (unsigned i = 0; i < content->card_count; i++) {
            add_source_routes(file, content->cards, i, false);
            add_source_routes(file, content->cards, i, true);
        }
        if (content->private_network) {
            add_join(file);
        }
        if (content->has_token_port) {
            add_installer(file, "/usr/local/bin/tccp-token", token_script);
        }
        if (has_clock) {
            add_clock_service(file);
        }
        add_format(file, "- type: text/cloud-config\n  content: |\n");
    }
    add_lines(file, indent, view_string("#cloud-config\nssh_deletekeys: true\nssh_keys:\n"), "\n");
    add_format(file, "%s  ed25519_public: \"%s\"\n%s  ed25519_private: |\n", indent,
               public_key.text, indent);
    add_lines(file, is_archive ? "        " : "    ", secret_view(&private_key), "\n");
    return STATUS_OK;
}

enum status boot_volume_make(const struct boot_volume_content *content, uint8_t *volume)
{
    const size_t size = boot_volume_size(content);
    const bool is_member = content->private_network != NULL;
    const struct {
        const char *name;
        bool is_present;
        const char *script; /* its text, if it has no function */
        enum status (*write)(struct file *file, const struct boot_volume_content *content);
    } kinds[] = {
        {"meta-data", true, .write = write_meta_data},
        {"network-config", true, .write = write_network_config},
        {"tccp-clock", guest_format_has(content->version, FEATURE_CLOCK), .script = clock_script},
        {"tccp-join", is_member, .script = join_script},
        {"tccp-names", is_member, .script = names_script},
        {"tccp-network", is_member, .write = write_private_settings},
        {"tccp-peers", is_member, .script = peers_script},
        {PRESHARED_KEY_FILE, is_member && content->data.preshared_key.size > 0,
         .write = write_preshared_key},
        {"tccp-token", content->has_token_port, .script = token_script},
        {"user-data", true, .write = write_user_data},
        {"vendor-data", true, .write = write_vendor_data},
    };
    struct iso_file files[ARRAY_SIZE(kinds)];
    size_t sector = ISO_FIRST_FILE_SECTOR, count = 0;

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        uint8_t *begin = volume + sector * ISO_SECTOR_SIZE;
        struct file file = {.at = begin, .end = volume + size};

        if (!kinds[i].is_present) {
            continue;
        }
        if (kinds[i].write) {
            TRY(kinds[i].write(&file, content));
        } else {
            add(&file, view_string(kinds[i].script));
        }
        if (file.is_cut) {
            return STATUS_TOO_LARGE;
        }
        files[count] =
            (struct iso_file){kinds[i].name, (uint32_t)sector, (uint32_t)(file.at - begin)};
        sector += (files[count++].size + ISO_SECTOR_SIZE - 1) / ISO_SECTOR_SIZE;
    }
    iso_describe(volume, (uint32_t)(size / ISO_SECTOR_SIZE), "CIDATA", files, count);
    return STATUS_OK;
}
