/* What an agent makes of what its launcher says. */
#include "tests/support/base/test.h"

#include "nodeagent/host/resources.h"

#include <stdlib.h>
#include <string.h>

static void read_with(const char *version, const char *level, const char *firmwares,
                      const char *networks, struct resources *ret_resources)
{
    assert_int_equal(setenv(AGENT_VERSION_ENVIRONMENT, version, 1) ||
                         setenv(AGENT_CPU_LEVEL_ENVIRONMENT, level, 1) ||
                         setenv(AGENT_FIRMWARES_ENVIRONMENT, firmwares, 1) ||
                         setenv(AGENT_NETWORKS_ENVIRONMENT, networks, 1),
                     0);
    resources_read(ret_resources);
}

TEST(a_launcher_that_says_nothing_starts_the_first_version_only)
{
    struct resources resources;

    assert_int_equal(unsetenv(AGENT_VERSION_ENVIRONMENT) || unsetenv(AGENT_CPU_LEVEL_ENVIRONMENT) ||
                         unsetenv(AGENT_FIRMWARES_ENVIRONMENT) ||
                         unsetenv(AGENT_NETWORKS_ENVIRONMENT),
                     0);
    resources_read(&resources);
    assert_int_equal(resources.guest_version, GUEST_VERSION_FIRST);
    assert_int_equal(resources.cpu_level, CPU_HOST);
    assert_int_equal(resources.firmwares, 1U << FIRMWARE_BIOS);
    assert_int_equal(resources.network_count, 0);
}

TEST(what_the_launcher_says_is_what_the_node_has)
{
    struct resources resources;

    read_with("2", "3", "3", "lan dmz ", &resources);
    assert_int_equal(resources.guest_version, GUEST_VERSION_SETUP);
    assert_int_equal(resources.cpu_level, CPU_V3);
    assert_int_equal(resources.firmwares, 1U << FIRMWARE_BIOS | 1U << FIRMWARE_UEFI);
    assert_int_equal(resources.network_count, 2);
    assert_string_equal(resources.networks[0], "lan");
    assert_string_equal(resources.networks[1], "dmz");
}

TEST(of_a_newer_launcher_only_what_this_agent_knows_is_offered)
{
    char networks[2 * (AGENT_NETWORKS_MAX + 1) + 1] = "";
    struct resources resources;

    for (size_t i = 0; i < sizeof networks - 1; i++) {
        networks[i] = i % 2 ? ' ' : 'n';
    }
    read_with("99", "9", "255", networks, &resources);
    assert_int_equal(resources.guest_version, GUEST_VERSION_LATEST);
    assert_int_equal(resources.cpu_level, CPU_V4);
    assert_int_equal(resources.firmwares, (1U << FIRMWARE_COUNT) - 1);
    assert_int_equal(resources.network_count, AGENT_NETWORKS_MAX);
}
