/*
 * A disk that goes into a backup, first or second: its key, and the sealed disk that it began as.
 * That lies where others may write, and is taken by its digest. Failures are reported.
 */
#ifndef TCCP_CLIENT_BACKUP_SOURCE_H
#define TCCP_CLIENT_BACKUP_SOURCE_H

#include "lib/client/backup/backup.h"
#include "lib/client/image/image_work.h"
#include "lib/client/image/store_client.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/disk_keys.h"

struct backup_source {
    struct listed_disk disk;
    struct digest id;
    struct secret key;
    struct disk_origin origin; /* of the first disk: that of the VM's image */
    int base_fd;               /* a copy of it that nobody else reaches; -1: none */
    struct store_client *store;
};

struct backup_sources {
    struct store_client store;
    unsigned count;
    struct backup_source at[DISK_SLOT_COUNT]; /* the first disk first */
};
void backup_sources_free(struct backup_sources *sources);
DEFINE_OWN_VALUE(backup_sources, backup_sources_free)

/* Warns that a data disk cannot be exported, or fails if the backup must be complete. */
enum exit_code backup_skip_disk(const struct client_context *client,
                                const struct export_request *request, const char *name,
                                const char *why);

/* All disks of the VM but those left out and, with a warning, those that cannot come
 * along. *sources: zeroes, and to be freed in either case. */
enum exit_code backup_sources_open(struct client_session *session, const struct owned_vm *vm,
                                   const struct export_request *request,
                                   struct backup_sources *sources);
/* A rescue adds them one by one instead, the boot disk first. Their `disk` has only a name. These
 * two report nothing. */
WARN_UNUSED enum status backup_sources_add_boot(struct backup_sources *sources,
                                                const struct owned_vm *vm);
WARN_UNUSED enum status backup_sources_add_data(struct backup_sources *sources,
                                                const struct owned_vm *vm,
                                                const struct disk_keys *keys);
/* Verifies and copies what they began as, from `image` or, if that is NULL, its location. The
 * kernel and initrd of the VM's image become the work's. */
enum exit_code backup_sources_fetch(const struct client_context *client, const struct owned_vm *vm,
                                    const char *image, struct backup_sources *sources,
                                    struct image_work *work);

#endif
