/*
 * Finds the key of the VM that last used a disk, without a coordinator. Failures are reported.
 *
 * The disk's directory comes from the operator, so these rules hold:
 * - A launch request is used only after it has been authenticated for the VM's id.
 * - Anyone can name the caller as a VM's second owner. A VM is therefore accepted only if the
 * caller or the key `launched_by` has launched it, or if its key derives from the image's key.
 */
#ifndef TCCP_CLIENT_RESCUE_KEYS_H
#define TCCP_CLIENT_RESCUE_KEYS_H

#include "lib/client/backup/backup.h"
#include "lib/client/base/launch_record.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/disk_keys.h"

struct rescued_disk {
    const struct rescue_request *request;
    const char *directory;
    struct disk_keys keys; /* points into `file` or `record` */
    struct bytes file;
    struct bytes remembered_owners;
    struct launch_record record;
    struct owned_vm vm; /* has only its id, name, request and secret */
};
void rescued_disk_free(struct rescued_disk *disk);

/* *disk is zeroes but for its request and directory, and has to be freed in either case. */
enum exit_code rescued_disk_unlock(const struct client_context *client, struct rescued_disk *disk);
/* Reports the refusal `disk-changed` for the disk's keys. */
enum exit_code rescued_disk_report_changed(const struct client_context *client,
                                           const struct rescued_disk *disk);

#endif
