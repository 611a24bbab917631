/* A card: what is taken has one encoding. */
#include "lib/protocol/net/guest_card.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(bytes) struct bytes again = {0};
    struct guest_card card;

    if (guest_card_parse((struct view){data, size}, &card) == STATUS_OK) {
        ASSERT(guest_card_build(&card, &again) == STATUS_OK);
        ASSERT(view_equal(bytes_view(&again), (struct view){data, size}));
    }
    return 0;
}
