/*
 * A customer's images in the image store. Invariants:
 * - Only an image that the caller has signed for this perimeter is uploaded.
 * - An image is not removed if one of the caller's VMs or data disks is found to need it, or
 *   a copy of a disk that a recovery has forgotten.
 * - Only force removes one that another customer or an absent node may need.
 * - A removal looks for users again afterwards, and a launch looks at the store again once the VM
 *   exists. So if they overlap, one of them notices.
 */
#ifndef TCCP_CLIENT_IMAGE_CATALOG_H
#define TCCP_CLIENT_IMAGE_CATALOG_H

#include "lib/client/base/name_list.h"
#include "lib/client/store/image_users.h"
#include "lib/client/vm/disk_copies.h"

struct pushed_image {
    char location[IMAGE_LOCATION_SIZE];
    uint64_t uploaded_size; /* bytes */
};
/* Uploads the files that the store lacks. With `replaces`, it verifies and uploads all of them. */
enum exit_code image_push(struct client_session *session, const struct image_folder *image,
                          bool replaces, struct pushed_image *ret_pushed);

struct stored_image {
    struct digest image;
    uint64_t size;    /* bytes */
    bool is_complete; /* judged by the sizes of its files */
    char location[IMAGE_LOCATION_SIZE];
};

struct image_catalog {
    size_t count;
    struct stored_image *items;
    struct image_users users;
    struct disk_copies copies; /* A rescue of any of them needs its image. */
};
void image_catalog_free(struct image_catalog *catalog);
DEFINE_OWN_VALUE(image_catalog, image_catalog_free)

/* *catalog is zeroes, and has to be freed in either case. */
enum exit_code image_list(struct client_session *session, struct image_catalog *catalog);

struct image_removal {
    bool spares_deleted_disks; /* Nothing is removed if there are any. */
    bool is_forced;            /* Others' needs and doubts do not keep the image. */
    /* These are results. */
    struct digest image;
    struct name_list deleted_disks; /* whose rescue needs the image */
};
/* Removes the only image whose hexadecimal id begins with `prefix`. */
enum exit_code image_remove(struct client_session *session, const char *prefix,
                            struct image_removal *removal);

#endif
