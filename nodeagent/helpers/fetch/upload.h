/* A snapshot's files to the image store, as one archive (lib/disk/store_archive.h), with the
 * descriptors of fetch_call.h. Blocks. */
#ifndef TCCP_NODEAGENT_FETCH_UPLOAD_H
#define TCCP_NODEAGENT_FETCH_UPLOAD_H

#include "nodeagent/helpers/fetch/download.h"

/* Uploads or removes the object order->name, and writes its progress to order->fd. ret_why: as of
 * download_run(). */
enum fetch_exit upload_run(const struct download_order *order, bool removes,
                           char ret_why[DOWNLOAD_WHY_SIZE]);

#endif
