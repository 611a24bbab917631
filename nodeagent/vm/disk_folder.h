/*
 * The files of a disk that lasts: `<64 hexadecimal digits of the VM's id>/0.data` and so on, in the
 * node's own folder of disks or in the shared one. Others may be able to write there, so nothing is
 * followed and nothing but a regular file is taken; what is in the files is the store's to judge.
 * Blocks: for a worker's thread.
 */
#ifndef TCCP_NODEAGENT_DISK_FOLDER_H
#define TCCP_NODEAGENT_DISK_FOLDER_H

#include "lib/disk/store.h"

struct disk_place {
    const char *folder;
    struct digest vm;
};

/* To read and write. is_new: what is missing is made, and has its name for good when this returns.
 * Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_open(const struct disk_place *place, bool is_new,
                                         int ret_files[STORE_FILE_COUNT],
                                         struct refusal *ret_refusal);

/* Fine where nothing is there. Files that are not the disk's stay, and their folder with them.
 * Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_erase(const struct disk_place *place,
                                          struct refusal *ret_refusal);

#endif
