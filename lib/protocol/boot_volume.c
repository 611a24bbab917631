#include "lib/protocol/boot_volume.h"

#include "lib/base/text.h"
#include "lib/protocol/iso9660.h"
#include "lib/protocol/ssh_key.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* The file that is being written, in its place on the volume. */
struct file {
    uint8_t *at;
    const uint8_t *end; /* of the volume, which has room for the largest input */
};

static void add(struct file *file, struct view bytes)
{
    ASSERT(bytes.size <= (size_t)(file->end - file->at));
    if (bytes.size > 0) {
        memcpy(file->at, bytes.data, bytes.size);
    }
    file->at += bytes.size;
}

PRINTF_LIKE(2, 3) static void add_format(struct file *file, const char *format, ...)
{
    const size_t room = (size_t)(file->end - file->at);
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf((char *)file->at, room, format, arguments);
    va_end(arguments);
    ASSERT(length >= 0 && (size_t)length < room);
    file->at += length;
}

/* Each line between these two; inside YAML's single quotes a quote stands twice. */
static void add_lines(struct file *file, const char *before, struct view lines, const char *after)
{
    for (size_t i = 0; i < lines.size; i++) {
        if (i == 0 || lines.data[i - 1] == '\n') {
            add(file, view_string(before));
        }
        if (lines.data[i] == '\n' || lines.data[i] == '\'') {
            add(file, view_string(lines.data[i] == '\n' ? after : "'"));
        }
        add(file, (struct view){lines.data + i, 1});
    }
}

static enum status write_meta_data(struct file *file, const struct boot_volume_content *content)
{
    const struct boot_data *data = &content->data;

    add_format(file, "instance-id: \"tccp-%s\"\nlocal-hostname: \"%.*s\"\n",
               hex_short(digest_view(&content->vm)).text, (int)data->host_name.size,
               (const char *)data->host_name.data);
    if (data->ssh_keys.size > 0) {
        add_format(file, "public-keys:\n");
        add_lines(file, "- '", data->ssh_keys, "'");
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

static enum status write_network_config(struct file *file,
                                        const struct boot_volume_content *content)
{
    if (content->card_count == 0) {
        add_format(file, "config: disabled\nversion: 1\n");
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

static enum status write_vendor_data(struct file *file, const struct boot_volume_content *content)
{
    OWN(secret) struct secret private_key = {0};
    struct ssh_public_key public_key;

    TRY(ssh_host_key_public(content->key, &content->vm, &public_key));
    TRY(ssh_host_key_private(content->key, &content->vm, &private_key));
    add_format(file,
               "#cloud-config\nssh_deletekeys: true\nssh_keys:\n  ed25519_public: \"%s\"\n"
               "  ed25519_private: |\n",
               public_key.text);
    add_lines(file, "    ", secret_view(&private_key), "");
    return STATUS_OK;
}

enum status boot_volume_make(const struct boot_volume_content *content, uint8_t *volume)
{
    static const struct {
        const char *name;
        enum status (*write)(struct file *file, const struct boot_volume_content *content);
    } kinds[] = {
        {"meta-data", write_meta_data},
        {"network-config", write_network_config},
        {"user-data", write_user_data},
        {"vendor-data", write_vendor_data},
    };
    struct iso_file files[ARRAY_SIZE(kinds)];
    size_t sector = ISO_FIRST_FILE_SECTOR;

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        uint8_t *begin = volume + sector * ISO_SECTOR_SIZE;
        struct file file = {begin, volume + BOOT_VOLUME_SIZE};

        TRY(kinds[i].write(&file, content));
        files[i] = (struct iso_file){kinds[i].name, (uint32_t)sector, (uint32_t)(file.at - begin)};
        sector += (files[i].size + ISO_SECTOR_SIZE - 1) / ISO_SECTOR_SIZE;
    }
    iso_describe(volume, BOOT_VOLUME_SIZE / ISO_SECTOR_SIZE, "CIDATA", files, ARRAY_SIZE(files));
    return STATUS_OK;
}
