/*
 * Decrypts the disks of an image or a backup, without a coordinator. Invariants:
 * - Only a private copy whose digest has been verified is decrypted.
 * - Only the caller can read the plaintext, and work that fails or is cancelled leaves none.
 */
#ifndef TCCP_CLIENT_IMAGE_UNSEAL_H
#define TCCP_CLIENT_IMAGE_UNSEAL_H

#include "lib/client/image/image_folder.h"

struct unseal_request {
    const struct image_folder *image; /* The caller has authenticated its manifest. */
    struct view key;
    const char *out; /* the directory to create */
    bool is_raw;     /* instead of qcow2 */
    /* If either is set, nothing else is written. */
    bool wants_boot_disk;
    const char *data_disk;
};

struct unsealed_file {
    char name[sizeof "data-.qcow2" + SECOND_DISK_NAME_LENGTH_MAX];
    uint64_t size; /* bytes; of a disk, as the guest sees it */
};

struct unseal_result {
    char directory[IMAGE_PATH_SIZE];
    unsigned count;
    struct unsealed_file files[3 + SECOND_DISK_COUNT_MAX]; /* with the kernel and the initrd */
};

enum exit_code image_unseal(const struct client_context *client,
                            const struct unseal_request *request, struct unseal_result *ret_result);

#endif
