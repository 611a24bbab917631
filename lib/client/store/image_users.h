/* The VMs and data disks that still need an image in the store. */
#ifndef TCCP_CLIENT_IMAGE_USERS_H
#define TCCP_CLIENT_IMAGE_USERS_H

#include "lib/client/image/image_delivery.h"

struct image_user {
    char title[sizeof "disk " + REQUEST_NAME_LENGTH_MAX]; /* "VM web", "disk data" */
    char location[IMAGE_LOCATION_SIZE];
};

struct image_users {
    size_t count;
    struct image_user *items;
};
void image_users_free(struct image_users *users);
DEFINE_OWN_VALUE(image_users, image_users_free)

/* Adds each VM of the caller that is not deleted, and each data disk that began as a disk of a
 * backup. */
enum exit_code image_users_find(struct client_session *session, struct image_users *users);
/* Whether it needs the image at that location. */
bool image_user_needs(const struct image_user *user, const char *location);

#endif
