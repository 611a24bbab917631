/* An open RBD image with a store's four files in it (lib/disk/store_image.h). Functions return 0 or
 * a negative errno. */
#ifndef TCCP_NODEAGENT_CEPH_IMAGE_H
#define TCCP_NODEAGENT_CEPH_IMAGE_H

#include "nodeagent/helpers/rbd/ceph_client.h"

struct ceph_image;

/* Carries out POOL_REQUEST_OPEN or POOL_REQUEST_INSPECT. -EMEDIUMTYPE: it is unsafe to write. */
int ceph_image_open(const struct ceph_client *client, const struct pool_request *request,
                    struct ceph_image **ret_image);
/* Waits for its writes, and releases its lock. Accepts NULL. */
int ceph_image_close(struct ceph_image *image);

/* Begins a read or a write. Another thread may send the reply. */
void ceph_image_transfer(struct ceph_image *image, const struct pool_request *request);
/* Carries out any other request about the image. -EOPNOTSUPP if it is not about one. */
int ceph_image_do(struct ceph_image *image, const struct pool_request *request,
                  struct pool_reply *reply);

#endif
