/*
 * Seals, inspects and verifies images, without a coordinator. Invariants:
 * - Each image gets a fresh key, and its finished directory holds no plaintext of the disk.
 * - Sealing can be cancelled, and then leaves nothing behind.
 */
#ifndef TCCP_CLIENT_IMAGE_SEAL_H
#define TCCP_CLIENT_IMAGE_SEAL_H

#include "lib/client/image/image_protection.h"
#include "lib/client/image/image_trust.h"

#include <time.h>

struct seal_request {
    const char *disk, *out;
    const char *disk_path; /* where to open the disk, if `disk` is only its title */
    /* If it is set, sealing fails unless the disk's file still has this modification time. */
    const struct timespec *disk_changed_at;
    const char *format;               /* of the disk, such as "qcow2"; NULL: detect it */
    const char *key_file;             /* NULL: vm.key in `out` */
    const char *kernel, *initrd;      /* NULL: the disk's boot loader starts the guest */
    const char *const *guest_kernels; /* to be profiled instead of those in the disk */
    size_t guest_kernel_count;
    struct image_manifest shape; /* only its size, command line and platform */
    bool firmware_is_fixed;      /* Otherwise a disk that needs UEFI gets it. */
    bool skips_profile;
    enum image_protection protection; /* what the image is reserved for */
    bool wraps_key;          /* The key's file is encrypted to the signer (wrapped_key.h). */
    bool finds_default_user; /* and stores it (default_user.h) */
    const struct private_key *signer;
    struct digest perimeter_id;
};

struct image_summary {
    struct digest image;
    struct image_manifest manifest;
    struct bytes profile;           /* empty if it is missing or damaged */
    char key_path[IMAGE_PATH_SIZE]; /* only of a new image */
    struct backup_info backup;
};
static inline void image_summary_cleanup(struct image_summary *summary)
{
    bytes_free(&summary->profile);
    backup_info_free(&summary->backup);
}

/* Creates the directory request->out. */
enum exit_code image_seal(const struct client_context *client, const struct seal_request *request,
                          struct image_summary *ret_summary);
/* Verifies neither the signature nor the files. In both functions, *summary starts as zeroes, and
 * must be freed in either case. */
enum exit_code image_inspect(const struct client_context *client, const char *directory,
                             struct image_summary *summary);
/* EXIT_UNTRUSTED unless a trusted key has signed exactly these files. It warns of disks that a
 * backup lacks. If `key_file` is NULL, it uses the directory's key, or else does without. */
enum exit_code image_verify(const struct client_context *client, const char *directory,
                            const char *key_file, const struct image_trust *trust,
                            struct image_summary *summary);

#endif
