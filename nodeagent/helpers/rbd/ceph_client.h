/* One connection to a Ceph pool. Functions return 0 or a negative errno, as librados does. */
#ifndef TCCP_NODEAGENT_CEPH_CLIENT_H
#define TCCP_NODEAGENT_CEPH_CLIENT_H

#include "nodeagent/pool/pool_message.h"

#include <rbd/librbd.h>

struct ceph_client {
    rados_t cluster;
    rados_ioctx_t pool; /* NULL until it is connected */
    uint8_t *memory;    /* shared with the client */
};

int ceph_client_connect(struct ceph_client *client);
/* Carries out a request that needs no open image. -EOPNOTSUPP for any other. */
int ceph_client_do(const struct ceph_client *client, const struct pool_request *request,
                   struct pool_reply *reply);
/* The options of a new image. The caller destroys them. */
rbd_image_options_t ceph_client_image_options(void);
/* Any thread may call this. */
void ceph_client_reply(const struct pool_reply *reply);

#endif
