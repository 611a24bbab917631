/*
 * boot_volume_dump KEYS NIC...: writes the boot volume of the latest guest version to standard
 * output. KEYS is the text of the SSH keys. A NIC is IPV4/LENGTH,GATEWAY,IPV6/LENGTH,GATEWAY,DNS,
 * of which any may be empty or left off.
 */
#include "lib/protocol/cloudinit/boot_volume.h"
#include "lib/protocol/types/guest_platform.h"

#include <stdio.h>
#include <string.h>

static struct view next_field(char **text)
{
    return view_string(strsep(text, ",") ?: "");
}

static void address_read(char **text, struct card_address *address)
{
    const struct view own = next_field(text), gateway = next_field(text);

    ASSERT(own.size == 0 || ip_prefix_parse(own, &address->own));
    ASSERT(gateway.size == 0 || ip_address_parse(gateway, &address->gateway));
}

int main(int argc, char **argv)
{
    static uint8_t volume[BOOT_VOLUME_SIZE];
    static const uint8_t key[32] = {1};
    struct guest_card cards[GUEST_CARD_COUNT_MAX];
    struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(key), .cards = cards, .version = GUEST_VERSION_LATEST};

    ASSERT(argc >= 2 && argc - 2 <= GUEST_CARD_COUNT_MAX);
    content.data.host_name = view_string("web");
    content.data.ssh_keys = view_string(argv[1]);
    for (; (int)content.card_count < argc - 2; content.card_count++) {
        struct guest_card *card = &cards[content.card_count];
        char *text = argv[2 + content.card_count];

        *card = (struct guest_card){.mac = {2, 0, 0, 0, 0, (uint8_t)(content.card_count + 1)},
                                    .mtu = 1400};
        address_read(&text, &card->ip4);
        address_read(&text, &card->ip6);
        card->dns_count = ip_address_parse(next_field(&text), &card->dns[0]);
    }
    return boot_volume_make(&content, volume) != STATUS_OK ||
           fwrite(volume, sizeof volume, 1, stdout) != 1;
}
