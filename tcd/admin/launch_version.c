#include "tcd/admin/launch_version.h"

#include "tcd/core/codec/level.h"
#include "tcd/core/vm/placement.h"

#include <string.h>

static bool fits_version(const struct registry *registry, const struct placement_demand *plain,
                         const char *wanted, unsigned version)
{
    struct placement_demand newer = *plain;
    const struct node *node;
    bool has_place = false;
    size_t cursor = 0;

    newer.guest_version = version;
    while ((node = registry_node_next(registry, &cursor))) {
        if (plain->policy->may_migrate && node->registration.live && placement_suits(node, plain) &&
            !placement_suits(node, &newer)) {
            return false;
        }
        has_place = has_place || ((!*wanted || strcmp(node->name.text, wanted) == 0) &&
                                  placement_objection(registry, node, &newer) == OBJECTION_NONE);
    }
    return has_place;
}

void launch_version_choose(const struct registry *registry, uint32_t client_max, const char *wanted,
                           struct command *launch)
{
    struct guest_launch *guest = &launch->launch_authorized.guest;
    struct placement_demand plain;

    guest->traits.version = 0;
    if (!guest_launch_is_present(guest) || client_max < GUEST_VERSION_DISPLAY ||
        registry_level(registry) < LEVEL_DISPLAY) {
        return;
    }
    plain = placement_demand_of_launch(launch);
    if (client_max >= GUEST_VERSION_INTEGRITY && registry_level(registry) >= LEVEL_INTEGRITY &&
        fits_version(registry, &plain, wanted, GUEST_VERSION_INTEGRITY)) {
        guest->traits.version = GUEST_VERSION_INTEGRITY;
    } else if (guest->traits.vtpm || launch_policy_needs_closed_hosts(plain.policy) ||
               plain.policy->health.token_needs || plain.policy->may_suspend ||
               fits_version(registry, &plain, wanted, GUEST_VERSION_DISPLAY)) {
        guest->traits.version = GUEST_VERSION_DISPLAY;
    }
}
