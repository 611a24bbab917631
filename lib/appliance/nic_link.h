/* The state of a NIC's link, as sysfs shows it on closed and ordinary hosts. */
#ifndef TCCP_APPLIANCE_NIC_LINK_H
#define TCCP_APPLIANCE_NIC_LINK_H

enum nic_link { NIC_UNUSED, NIC_NO_LINK, NIC_NO_LACP, NIC_UP };

/* `directory` is the NIC's in /sys/class/net. */
enum nic_link nic_link_read(const char *directory);
/* Whether any bond has a NIC that carries no traffic. `root` is put before every path. */
bool nic_bond_is_degraded(const char *root);

#endif
