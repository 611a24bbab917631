/* The guest version (VM format) of a new VM. It stays for the VM's life. Pure. */
#ifndef TCCP_TCD_ADMIN_LAUNCH_VERSION_H
#define TCCP_TCD_ADMIN_LAUNCH_VERSION_H

#include "tcd/core/registry.h"

/* The highest version that a VM with a GuestSetup can have at this command level. */
unsigned launch_version_of_level(uint32_t level);

/*
 * Sets the version in a LaunchAuthorized with a GuestSetup. It is the highest that the client and
 * all members know, and with which a node takes the VM. A VM that may migrate gets no version that
 * would keep it off one of the nodes that suit it, unless one of its options needs that version.
 *
 * client_max: the highest version that the client knows. wanted: a node's name, or empty.
 */
void launch_version_choose(const struct registry *registry, uint32_t client_max, const char *wanted,
                           struct command *launch);

#endif
