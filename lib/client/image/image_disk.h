/* The disk that `image seal` is given, from whatever it comes as to its encrypted file. */
#ifndef TCCP_CLIENT_IMAGE_DISK_H
#define TCCP_CLIENT_IMAGE_DISK_H

#include "lib/client/image/image_seal.h"
#include "lib/client/image/image_work.h"
#include "lib/image/disk_image.h"

struct plain_disk {
    int fd; /* raw bytes; -1: none */
    struct disk_image image;
};
void plain_disk_close(struct plain_disk *disk);
DEFINE_OWN_VALUE(plain_disk, plain_disk_close)

/* Opens the request's disk. What has to be unpacked or converted goes into files
 * of image_work_scratch(). */
enum exit_code plain_disk_open(const struct client_context *client,
                               const struct seal_request *request, const struct image_work *work,
                               struct plain_disk *ret_disk);
/* Makes it the image's disk. */
enum exit_code plain_disk_seal(const struct client_context *client,
                               const struct seal_request *request, const struct plain_disk *disk,
                               struct image_work *work);

#endif
