/*
 * The blobs of a backup, from the VM's image and the files that its node has handed out. Both lie
 * where others may write: the first is taken by its digests, the second by the state that the
 * coordinator remembers. Nothing in the clear goes into a file. Failures are reported.
 */
#ifndef TCCP_CLI_BACKUP_DISK_H
#define TCCP_CLI_BACKUP_DISK_H

#include "cli/export_copy.h"
#include "cli/image_work.h"
#include "cli/vm_owner.h"

/* Verifies the VM's image, from --image or its location. Its kernel and initrd become the work's;
 * *ret_base_fd, which the caller closes unless it is -1, is a copy of its disk that nobody else
 * reaches. */
enum exit_code backup_take_image(const struct cli *cli, const struct owned_vm *vm,
                                 struct image_work *work, int *ret_base_fd);
/* Seals what the guest saw as the work's disk, from the files in --from or the copy's folder. */
enum exit_code backup_seal_disk(const struct cli *cli, const struct owned_vm *vm,
                                const struct export_copy *copy, int base_fd,
                                struct image_work *work);

#endif
