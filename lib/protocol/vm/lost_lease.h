/* The only part of a VM's policy that the launcher knows: what to do when a run grant ends. */
#ifndef TCCP_PROTOCOL_LOST_LEASE_H
#define TCCP_PROTOCOL_LOST_LEASE_H

enum on_lost_lease { ON_LOST_LEASE_PAUSE, ON_LOST_LEASE_STOP };

#endif
