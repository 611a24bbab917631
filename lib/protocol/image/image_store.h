/*
 * The image store that the operator has named, and the login of one party
 * (docs/operate/image-store.md). The store is untrusted, and a login protects no VM's data: it only
 * decides who may read and write where.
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
    IMAGE_STORE_TOKEN_LENGTH_MAX = 4095,
    IMAGE_STORE_CA_SIZE_MAX = 32 * 1024, /* bytes */
};

/* VmStatus.cause while a node waits for the server that has the VM's image. */
#define CAUSE_IMAGE_UNAVAILABLE "image-unavailable"

struct image_store {
    char url[IMAGE_STORE_URL_LENGTH_MAX + 1];       /* without a final slash; "": there is none */
    char region[IMAGE_STORE_REGION_LENGTH_MAX + 1]; /* of S3; "": the store speaks WebDAV */
    char login[IMAGE_STORE_LOGIN_LENGTH_MAX + 1];   /* USER:SECRET; "": reading only */
    char token[IMAGE_STORE_TOKEN_LENGTH_MAX + 1];   /* of a temporary S3 login, or "" */
};
/* Overwrites the login. */
void image_store_wipe(struct image_store *store);
DEFINE_OWN_VALUE(image_store, image_store_wipe)

/* Each of these returns false, and changes nothing, if the text is not valid. A URL is HTTP or
 * HTTPS, and has no user, query or fragment, because it goes into launch requests and messages. */
bool image_store_set_url(struct image_store *store, struct view url);
bool image_store_set_region(struct image_store *store, struct view region);
/* USER:SECRET, which white space and a session token may follow. */
bool image_store_set_login(struct image_store *store, struct view login);

/* Compares the logins and their tokens. */
bool image_store_has_same_login(const struct image_store *store, const struct image_store *other);
/* Returns the directory of the store that an image's location names, or NULL if it names none. A
 * login is never used for any other location. */
const char *image_store_directory(const struct image_store *store, const char *location);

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
