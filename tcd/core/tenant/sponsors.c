#include "tcd/core/tenant/sponsors.h"

void departures_begin(const struct registry *registry, struct departures *ret_departures)
{
    const struct user *user;
    size_t cursor = 0;

    ret_departures->count = 0;
    if (registry_level(registry) < LEVEL_OWNER_RIGHTS) {
        return;
    }
    while ((user = registry_user_next(registry, &cursor))) {
        if (user->from_manifest && user->role == USER_OPERATOR &&
            ret_departures->count < ARRAY_SIZE(ret_departures->key_ids)) {
            ret_departures->key_ids[ret_departures->count++] = user->key_id;
        }
    }
}

void departures_exempt(struct departures *departures, const struct digest *key_id)
{
    for (unsigned i = 0; i < departures->count; i++) {
        if (digest_equal(&departures->key_ids[i], key_id)) {
            departures->key_ids[i] = departures->key_ids[--departures->count];
            return;
        }
    }
}

bool departures_include(const struct departures *departures, const struct user *user)
{
    if (user->from_manifest || user->role == USER_CUSTOMER) {
        return false;
    }
    for (unsigned i = 0; i < departures->count; i++) {
        if (digest_is_zero(&user->sponsor) ||
            digest_equal(&user->sponsor, &departures->key_ids[i])) {
            return true;
        }
    }
    return false;
}

struct digest sponsor_for(const struct registry *registry, const struct digest *actor,
                          enum user_role role)
{
    const struct user *adder = registry_user_by_key(registry, actor);

    if (!adder || role == USER_CUSTOMER || registry_level(registry) < LEVEL_OWNER_RIGHTS) {
        return (struct digest){{0}};
    }
    return adder->from_manifest ? adder->key_id : adder->sponsor;
}
