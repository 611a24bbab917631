/* New images in the cluster of demo/ceph.sh, whose directory is $BENCH_CEPH. */
#ifndef TCCP_BENCH_CEPH_DISKS_H
#define TCCP_BENCH_CEPH_DISKS_H

#include "lib/disk/store.h"

/* An empty image, as the agent hands it to tccp-disk. */
void ceph_disk_link(int ret_files[STORE_FILE_COUNT]);

struct blockdev_options {
    char text[1024];
};
/* An image for QEMU's own driver, without a cache. With a passphrase it has LUKS, and QEMU needs
 * that as the secret "key". */
struct blockdev_options ceph_disk_for_qemu(uint64_t size, const char *passphrase);

#endif
