#include "tcd/nodes/registration_places.h"

#include <string.h>

void registration_places_init(struct registration_places *places)
{
    places->count = 0;
    shares_init(&places->hosts, REGISTRATION_COUNT_OF_HOST_MAX);
}

void registration_places_free(struct registration_places *places)
{
    ASSERT(places->count == 0);
    shares_free(&places->hosts);
}

bool registration_place_take(struct registration_places *places, struct registration_place *place)
{
    ASSERT(!place->is_taken);
    if (places->count >= REGISTRATION_COUNT_MAX) {
        return false;
    }
    places->count++;
    place->is_taken = true;
    return true;
}

bool registration_place_name(struct registration_places *places, struct registration_place *place,
                             const char *name, const char *address)
{
    const char *port = strrchr(address, ':');
    struct digest hosts[2] = {
        sha256(view_string(name)),
        sha256((struct view){(const uint8_t *)address,
                             port ? (size_t)(port - address) : strlen(address)}),
    };
    struct digest id = sha256_two(digest_view(&hosts[0]), digest_view(&hosts[1]));

    ASSERT(place->is_taken && !place->host);
    place->host = share_take(&places->hosts, &id);
    return place->host;
}

void registration_place_leave(struct registration_places *places, struct registration_place *place)
{
    if (!place->is_taken) {
        return;
    }
    places->count--;
    share_give_back(&places->hosts, place->host);
    *place = (struct registration_place){0};
}
