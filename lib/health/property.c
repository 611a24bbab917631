#include "lib/health/property.h"

#include <string.h>

static const struct {
    const char *name;
    bool is_the_hosts;
    uint64_t needs;
} rows[PROPERTY_COUNT] = {
#define X(kind, name, is_the_hosts, needs, question) {name, is_the_hosts, CAPABILITY_##needs},
    HEALTH_PROPERTY_LIST(X)
#undef X
};

const char *health_property_name(enum health_property property)
{
    return rows[property].name;
}

bool health_property_is_the_hosts(enum health_property property)
{
    return rows[property].is_the_hosts;
}

uint64_t health_property_needs(enum health_property property)
{
    return rows[property].needs;
}

bool health_property_is_usual(enum health_property property)
{
    return rows[property].needs == CAPABILITY_HEALTH_CHECKS;
}

bool health_property_by_name(const char *name, enum health_property *ret_property)
{
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        if (strcmp(rows[i].name, name) == 0) {
            *ret_property = (enum health_property)i;
            return true;
        }
    }
    return false;
}
