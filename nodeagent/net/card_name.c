#include "nodeagent/net/card_name.h"

#include "lib/base/text.h"

#include <stdio.h>
#include <string.h>

/* A device's name has 15 characters: room for the instance, and the MAC without its first byte,
 * which is the same for all. */
enum { INSTANCE_SIZE = 3, PACKED_SIZE = INSTANCE_SIZE + MAC_SIZE - 1, MAC_FIRST = 0x02 };

static const char *const prefixes[] = {
    [CARD_TAP] = "tg",
    [CARD_IFB] = "tr",
    [CARD_FILTER] = "tccp_tg",
    [CARD_GUARD] = "tccp_guard_tg",
};

struct card_name card_name(const struct card_id *id, enum card_part part)
{
    uint8_t packed[PACKED_SIZE] = {(uint8_t)(id->instance >> 16), (uint8_t)(id->instance >> 8),
                                   (uint8_t)id->instance};
    char digits[BASE32_SIZE(PACKED_SIZE)];
    struct card_name name;

    memcpy(packed + INSTANCE_SIZE, id->mac + 1, MAC_SIZE - 1);
    base32_encode(VIEW_OF_ARRAY(packed), digits);
    (void)snprintf(name.text, sizeof name.text, "%s%s", prefixes[part], digits);
    return name;
}

bool card_name_parse(const char *name, enum card_part part, struct card_id *ret_id)
{
    const size_t length = strlen(prefixes[part]);
    struct card_id id = {.mac = {MAC_FIRST}};
    uint8_t packed[PACKED_SIZE];

    if (strncmp(name, prefixes[part], length) != 0 ||
        base32_decode(name + length, packed, sizeof packed) != STATUS_OK) {
        return false;
    }
    id.instance = (uint32_t)packed[0] << 16 | (uint32_t)packed[1] << 8 | packed[2];
    memcpy(id.mac + 1, packed + INSTANCE_SIZE, MAC_SIZE - 1);
    *ret_id = id;
    return strcmp(name, card_name(&id, part).text) == 0;
}
