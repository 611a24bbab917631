/*
 * The image store that the operator has named, and the login of one party
 * (docs/operate/image-store.md). The store is untrusted, and a login protects no VM's data: it only
 * decides who may write where.
 *
 *     URL/CUSTOMER/IMAGE/manifest      CUSTOMER: a key id; IMAGE: H(manifest)
 *     URL/CUSTOMER/IMAGE/BLOB          BLOB: its SHA-256
 *     URL/exports/DISK.NUMBER          a snapshot on its way to its owner
 */
#ifndef TCCP_PROTOCOL_IMAGE_STORE_H
#define TCCP_PROTOCOL_IMAGE_STORE_H

#include "lib/base/text.h"

#include "proto/vm.pb-c.h"

enum {
    IMAGE_STORE_URL_LENGTH_MAX = 255,
    IMAGE_STORE_REGION_LENGTH_MAX = 63,
    IMAGE_STORE_LOGIN_LENGTH_MAX = 511,
    IMAGE_STORE_CA_SIZE_MAX = 32 * 1024, /* bytes */
};

struct image_store {
    char url[IMAGE_STORE_URL_LENGTH_MAX + 1];       /* without a final slash; "": there is none */
    char region[IMAGE_STORE_REGION_LENGTH_MAX + 1]; /* of S3; "": the store speaks WebDAV */
    char login[IMAGE_STORE_LOGIN_LENGTH_MAX + 1];   /* USER:SECRET; "": reading only */
};
/* Overwrites the login. */
void image_store_wipe(struct image_store *store);
DEFINE_OWN_VALUE(image_store, image_store_wipe)

/* Each of these returns false, and changes nothing, if the text is not valid. A URL is HTTP or
 * HTTPS, and has no user, query or fragment, because it goes into launch requests and messages. */
bool image_store_set_url(struct image_store *store, struct view url);
bool image_store_set_region(struct image_store *store, struct view region);
bool image_store_set_login(struct image_store *store, struct view login);

/* An absent message names no store. False: the message is malformed. */
bool image_store_of_message(const Tccp__ImageStore *message, struct image_store *ret_store);
/* Returns `room`, which then points into `store`. */
Tccp__ImageStore *image_store_to_message(const struct image_store *store, Tccp__ImageStore *room);

/* The path of an object or a directory, relative to the store's URL. */
struct object_path {
    char text[3 * HEX_SIZE(SHA256_SIZE)];
};
struct object_path image_store_image_path(const struct digest *customer,
                                          const struct digest *image);
struct object_path image_store_export_path(const struct digest *disk, uint64_t number);

#endif
