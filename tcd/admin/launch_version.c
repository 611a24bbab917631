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

unsigned launch_version_of_level(uint32_t level)
{
    if (level >= LEVEL_FIFTH_FORMAT) {
        return GUEST_VERSION_FIFTH;
    }
    if (level >= LEVEL_INTEGRITY) {
        return GUEST_VERSION_INTEGRITY;
    }
    return level >= LEVEL_DISPLAY ? GUEST_VERSION_DISPLAY : GUEST_VERSION_SETUP;
}

static bool version_suffices(const struct guest_traits *traits, const struct launch_policy *policy,
                             unsigned version)
{
    return !(guest_traits_options(traits) & ~guest_format_options(version)) &&
           !launch_policy_beyond_format(policy, version) &&
           (digest_is_zero(&traits->share_service) ||
            guest_format_has(version, FEATURE_KEY_SHARE)) &&
           (!launch_policy_needs_closed_hosts(policy) ||
            guest_format_has(version, FEATURE_HOST_PROFILE));
}

void launch_version_choose(const struct registry *registry, uint32_t client_max, const char *wanted,
                           struct command *launch)
{
    struct guest_launch *guest = &launch->launch_authorized.guest;
    const unsigned members_max = launch_version_of_level(registry_level(registry));
    unsigned version = client_max < members_max ? client_max : members_max;
    struct placement_demand plain;

    guest->traits.version = 0;
    if (!guest_launch_is_present(guest)) {
        return;
    }
    plain = placement_demand_of_launch(launch);
    while (version > GUEST_VERSION_SETUP &&
           version_suffices(&guest->traits, plain.policy, version - 1) &&
           !fits_version(registry, &plain, wanted, version)) {
        version--;
    }
    guest->traits.version = guest_version_to_field(version);
}
