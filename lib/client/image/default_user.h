/*
 * The account to which an image's cloud-init gives the SSH keys. The state directory has it in
 * default-users/IMAGE. It is a convenience, so failures here are never reported.
 *
 * Invariant: a name comes from a disk that may be hostile, and is passed to ssh, so only lower-case
 * letters, digits, '_' and inner '-' and '.' are accepted.
 */
#ifndef TCCP_CLIENT_DEFAULT_USER_H
#define TCCP_CLIENT_DEFAULT_USER_H

#include "lib/client/base/context.h"

struct default_user {
    char name[33];         /* empty if it is not known */
    bool lacks_cloud_init; /* The disk has a root file system, but no /etc/cloud/cloud.cfg. */
};

/* Finds it in the text of /etc/cloud/cloud.cfg. Pure. */
struct default_user default_user_parse(struct view config);

void default_user_store(const struct client_context *client, const struct digest *image,
                        struct default_user user);
struct default_user default_user_load(const struct client_context *client,
                                      const struct digest *image);

#endif
