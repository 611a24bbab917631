#include "appliance/init/network.h"

#include "appliance/init/run_files.h"
#include "appliance/init/spawn.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define LEASE_FILE "lease"

enum { LEASE_COMMANDS_SIZE_MAX = 64 << 10 };

/* If no NIC has the MAC, the commands that use the name fail, and tccp-host says why. */
static void nic_name(int control, const struct host_interface *interface)
{
    for (unsigned number = 0; number < HOST_NIC_COUNT_MAX; number++) {
        struct ifreq request = {0};

        (void)snprintf(request.ifr_name, sizeof request.ifr_name, "eth%u", number);
        if (ioctl(control, SIOCGIFHWADDR, &request) == 0 &&
            memcmp(request.ifr_hwaddr.sa_data, interface->mac, MAC_SIZE) == 0) {
            memcpy(request.ifr_newname, interface->name, sizeof interface->name);
            (void)ioctl(control, SIOCSIFNAME, &request);
            return;
        }
    }
}

static bool commands_run(struct panel *panel, const char *path)
{
    return spawn_tool(panel, PRIVILEGE_NETWORK, SPAWN_ARGUMENTS("ip", "-force", "-batch", path),
                      -1) == 0;
}

bool booted_network_start(struct booted_network *network, struct panel *panel,
                          const struct host_settings *settings)
{
    OWN(fd) int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct setting_fault fault;

    network->panel = panel;
    ASSERT(host_network_plan(settings, &network->plan, &fault) == STATUS_OK);
    for (size_t i = 0; i < network->plan.interface_count; i++) {
        if (network->plan.interfaces[i].kind == INTERFACE_NIC &&
            network->plan.interfaces[i].is_named) {
            nic_name(control, &network->plan.interfaces[i]);
        }
    }
    return commands_run(panel, ETC(HOST_FILE_NETWORK));
}

const char *booted_network_dhcp_interface(const struct booted_network *network)
{
    return network->plan.dhcp_interface != INTERFACE_NONE
               ? network->plan.interfaces[network->plan.dhcp_interface].name
               : "";
}

enum status booted_network_lease(struct booted_network *network, const struct dhcp_lease *lease)
{
    OWN(writer) struct writer commands = writer_new(LEASE_COMMANDS_SIZE_MAX);

    host_network_write_lease(&network->plan, &network->lease, lease, &commands);
    TRY(commands.status);
    TRY(run_files_add(LEASE_FILE, (struct view){commands.data, commands.size}));
    if (!dhcp_lease_exists(lease)) {
        log_event(LOG_WARNING, "dhcp-lease-ended", "address=%s",
                  dhcp_lease_show(&network->lease).text);
    } else if (memcmp(lease->address, network->lease.address, IP4_SIZE) != 0) {
        log_event(LOG_NOTICE, "dhcp-lease", "address=%s seconds=%u", dhcp_lease_show(lease).text,
                  lease->lifetime_s);
    }
    network->lease = *lease;
    return commands_run(network->panel, ETC(LEASE_FILE)) ? STATUS_OK : STATUS_IO;
}
