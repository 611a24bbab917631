/*
 * Marks a VM in the state directory from just before its launch until it has its extras
 * (vm_extras.h). If the program is killed in between, later commands that name the VM say so.
 */
#ifndef TCCP_CLIENT_UNFINISHED_LAUNCH_H
#define TCCP_CLIENT_UNFINISHED_LAUNCH_H

#include "lib/client/base/context.h"

/* `command` finishes the launch. A read-only home directory is no failure. */
void unfinished_launch_mark(const struct client_context *client, const struct digest *vm,
                            const char *command);
void unfinished_launch_forget(const struct client_context *client, const struct digest *vm);
bool unfinished_launch_exists(const struct client_context *client, const struct digest *vm);
/* Warns if the VM is marked. */
void unfinished_launch_warn(const struct client_context *client, const struct digest *vm,
                            const char *name);

#endif
