/*
 * The blob of one disk of a backup, from what the disk began as and the files that its node has
 * handed out. Those lie where others may write, and are taken by the state that the coordinator
 * remembers. Nothing in the clear goes into a file. Failures are reported.
 */
#ifndef TCCP_CLIENT_BACKUP_DISK_H
#define TCCP_CLIENT_BACKUP_DISK_H

#include "lib/client/backup/backup_source.h"
#include "lib/client/backup/export_copy.h"
#include "lib/client/backup/rescue_keys.h"
#include "lib/disk/store.h"
#include "lib/protocol/disk/backup_settings.h"

/* Seals what the guest saw as the work's disk, or as its next second one, from the files in `from`,
 * the copy's folder or the image store. */
enum exit_code backup_seal_disk(const struct client_context *client,
                                const struct backup_source *source, const struct export_copy *copy,
                                struct image_work *work);
/* The same from a disk's own directory, in whichever state its files are. If `disk` is NULL, the
 * result holds only what the source began as. */
enum exit_code backup_seal_rescued(const struct client_context *client,
                                   const struct backup_source *source,
                                   const struct rescued_disk *disk, struct image_work *work);
/* The files of a disk that an incremental backup has given. */
struct unpacked_disk {
    int fds[STORE_FILE_COUNT];
    struct disk_state state; /* A success makes this the exact, closed state of the files. */
    uint64_t size;           /* bytes, as the guest sees it */
    bool only_verifies;      /* The work gets no disk. */
};
/* The same from those, which it takes over. `title`: "the boot disk". */
enum exit_code backup_seal_unpacked(const struct client_context *client, const char *title,
                                    const struct backup_source *source, struct unpacked_disk *disk,
                                    struct image_work *work);
/* Seals the settings, and gives the directory its name. The work must have been signed. */
enum exit_code backup_finish(const struct client_context *client, const struct owned_vm *vm,
                             const struct vm_spec *spec, struct image_work *work,
                             struct backup_result *ret_result);

#endif
