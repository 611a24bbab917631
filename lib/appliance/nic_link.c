#include "lib/appliance/nic_link.h"

#include "lib/appliance/sysfs.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>

/* IEEE 802.1AX: the port has had no LACP frame from its partner, and uses default values. */
enum { LACP_STATE_DEFAULTED = 0x40 };

enum nic_link nic_link_read(const char *directory)
{
    /* A NIC that is down has no value here. */
    const char carrier = *sysfs_line(directory, "carrier").text;

    if (carrier != '1') {
        return carrier ? NIC_NO_LINK : NIC_UNUSED;
    }
    return sysfs_number(directory, "bonding_slave/ad_actor_oper_port_state") & LACP_STATE_DEFAULTED
               ? NIC_NO_LACP
               : NIC_UP;
}

bool nic_bond_is_degraded(const char *root)
{
    char pattern[PATH_MAX];
    glob_t found = {0};
    bool is_degraded = false;

    (void)snprintf(pattern, sizeof pattern, "%s/sys/class/net/*/bonding_slave", root);
    (void)glob(pattern, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        is_degraded |= nic_link_read(dirname(found.gl_pathv[i])) != NIC_UP;
    }
    globfree(&found);
    return is_degraded;
}
