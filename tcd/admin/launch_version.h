/* The guest version (VM format) of a new VM. It stays for the VM's life. Pure. */
#ifndef TCCP_TCD_ADMIN_LAUNCH_VERSION_H
#define TCCP_TCD_ADMIN_LAUNCH_VERSION_H

#include "tcd/core/registry.h"

/*
 * Sets the version in a LaunchAuthorized with a GuestSetup. It is 3 if the client and all members
 * know that version and a node takes the VM with it, and 2 otherwise. A VM that may migrate also
 * gets 2 as long as version 3 would keep it off one of the nodes that suit it.
 *
 * client_max: the highest version that the client knows. wanted: a node's name, or empty.
 */
void launch_version_choose(const struct registry *registry, uint32_t client_max, const char *wanted,
                           struct command *launch);

#endif
