/*
 * How a sealed image gets to the nodes (docs/operate/image-store.md). Only the manifest and the
 * blobs that it names are uploaded: never another file of the directory, such as vm.key or a launch
 * record. Failures are reported.
 */
#ifndef TCCP_CLIENT_IMAGE_DELIVERY_H
#define TCCP_CLIENT_IMAGE_DELIVERY_H

#include "lib/client/image/image_folder.h"
#include "lib/client/image/store_client.h"
#include "lib/protocol/vm/vm_spec.h"

enum { IMAGE_LOCATION_SIZE = REQUEST_LOCATION_LENGTH_MAX + 1 };

/* The location of the customer's image with that digest in the store. */
void image_delivery_location(const struct store_client *store, const struct digest *image,
                             char ret_location[IMAGE_LOCATION_SIZE]);

/* The location for a URL or an absolute path that the caller has named. */
enum exit_code image_delivery_resolve(const struct client_context *client, const char *given,
                                      char ret_location[IMAGE_LOCATION_SIZE]);

/* Uploads what the store lacks, except data disks that `spec` does not name. `spec` may be NULL.
 * *ret_sent_size: the bytes of the blobs that were missing. */
enum exit_code image_delivery_upload(struct store_client *store, const struct image_folder *image,
                                     const struct vm_spec *spec, uint64_t *ret_sent_size);

/*
 * Sets the location of a launch that names none. With a store and a login, it uploads the
 * image, except in a dry run. Otherwise the location is the image's own directory, and it
 * refuses if no node can open the image there. *store is as for store_client_open().
 */
enum exit_code image_delivery_arrange(struct client_session *session, struct store_client *store,
                                      const struct image_folder *image, const struct vm_spec *spec,
                                      bool is_dry_run, char location[IMAGE_LOCATION_SIZE]);
/* Once the VM exists, `image remove` keeps its image. This uploads what was removed before then, if
 * the store was used. The launch has succeeded by now, so a failure is only a warning. */
void image_delivery_confirm(struct store_client *store, const struct image_folder *image,
                            const struct vm_spec *spec);

#endif
