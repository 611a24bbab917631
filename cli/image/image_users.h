/* The VMs and data disks that still need an image in the store. Failures are reported. */
#ifndef TCCP_CLI_IMAGE_USERS_H
#define TCCP_CLI_IMAGE_USERS_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

#include "lib/client/image/image_delivery.h"

/* Adds an object {kind, name, location} to the list `users` for each VM of the caller that is not
 * deleted, and for each data disk that began as a disk of a backup. */
enum exit_code image_users_find(const struct cli *cli, struct client_session *session,
                                struct value *users);

/* A new list of those at the location, as "VM web" and "disk data". */
struct value *image_users_at(const struct value *users, const char *location);

#endif
