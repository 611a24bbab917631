/* Steps that the tests of private networks share. All VMs are Alice's unless a test says otherwise.
 */
#ifndef TCCP_TESTS_PRIVATE_STEPS_H
#define TCCP_TESTS_PRIVATE_STEPS_H

#include "tcd/core/net/private_networks.h"
#include "tests/support/base/test.h"
#include "tests/support/health/health_fixture.h"

#include <string.h>

enum { NODE_COUNT = 3, DB = 1, WEB, THIRD };

static struct fixture fixture;

static inline void host_report(unsigned node)
{
    struct command command = fixture_host(&fixture, node);

    command.host_reported.guest_version = GUEST_VERSION_LATEST;
    command.host_reported.health_version = HEALTH_VERSION_FIRST;
    command.host_reported.capabilities = capabilities_at_level(LEVEL_LATEST);
    fixture_must(&fixture, command);
}

/* The addresses of "dmz" are as long as addresses can be, from 100.200.100.100 on. */
static inline void private_start(void)
{
    fixture_start_guests(&fixture, NODE_COUNT);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        host_report(node);
    }
    fixture_must(&fixture,
                 fixture_network(&fixture, "dmz", "100.200.100.100-100.200.103.250/22", ""));
}

static inline struct command launch_in(const char *network, unsigned vm, unsigned node)
{
    struct command command = fixture_guest_launch(&fixture, vm, node);

    command.launch_authorized.guest.traits.version = GUEST_VERSION_LATEST;
    command.launch_authorized.guest.networks[0] = (struct core_name){"dmz"};
    memcpy(command.launch_authorized.policy.private_network, network, strlen(network) + 1);
    return command;
}

static inline void stop(unsigned vm)
{
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
}

#endif
