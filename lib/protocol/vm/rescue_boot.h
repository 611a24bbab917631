/*
 * An owner's request that one start of a VM boots another image (docs/internals/protocol.md,
 * "Rescue boots").
 *
 *     head = format (u8) = 1 | start generation (u64) | manifest | location
 *     head | nonce | the image's passphrase, under AES-256-GCM with the head as associated data
 *
 * The manifest and the location each follow their size (u16). The key is
 * vm_subkey(K_VM, "tccp-rescue-boot").
 *
 * Invariants:
 * - Only a holder of K_VM can make one, and it is valid for one start generation of one VM.
 * - Anybody can parse the head, but it is authentic only after rescue_boot_open().
 * - The image boots by the BIOS, so its guest cannot reach the VM's UEFI variables.
 */
#ifndef TCCP_PROTOCOL_RESCUE_BOOT_H
#define TCCP_PROTOCOL_RESCUE_BOOT_H

#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/vm_keys.h"

enum {
    /* Bytes. */
    RESCUE_BOOT_SIZE_MAX = 1 + 8 + 2 + IMAGE_MANIFEST_SIZE_MAX + 2 + REQUEST_LOCATION_LENGTH_MAX +
                           VM_BOX_OVERHEAD + VM_PASSPHRASE_SIZE,
    /* No quota counts the disk of a rescue image, so this bounds what it can take from a node. */
    RESCUE_DISK_GIB_MAX = 16,
};
#define RESCUE_DISK_SIZE_MAX ((uint64_t)RESCUE_DISK_GIB_MAX << 30) /* bytes */
/* The guest sees the VM's boot disk with this serial number, which no data disk can have. */
#define RESCUE_BOOT_DISK_SERIAL "_boot"

/* All zeroes mean that there is none. */
struct rescue_boot {
    struct bytes bytes; /* as received */
    uint64_t start_generation;
    struct digest image; /* H(manifest) */
    struct image_manifest manifest;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
};
void rescue_boot_free(struct rescue_boot *rescue);
DEFINE_OWN_VALUE(rescue_boot, rescue_boot_free)

struct rescue_boot_content {
    struct digest vm;
    uint64_t start_generation;
    struct view manifest;
    const char *location;
    struct view passphrase; /* of vm_image_key() */
};
/* `key` is K_VM, and `nonce` is fresh. */
WARN_UNUSED enum status rescue_boot_make(const struct rescue_boot_content *content, struct view key,
                                         const uint8_t nonce[AEAD_NONCE_SIZE],
                                         struct bytes *ret_bytes);

/* Refuses an image that cannot serve for a rescue (MALFORMED). `disk_size` is the size that a guest
 * sees, in bytes, or 0 if that is not known. */
WARN_UNUSED enum status rescue_boot_check_image(const struct image_manifest *manifest,
                                                uint64_t disk_size, struct refusal *ret_refusal);

/* Empty bytes mean that there is none. Refusals: MALFORMED. */
WARN_UNUSED enum status rescue_boot_parse(struct view bytes, struct rescue_boot *ret_rescue,
                                          struct refusal *ret_refusal);

/* Refusals: NOT_AUTHORIZED, unless it was made with this K_VM for this VM and this start. */
WARN_UNUSED enum status rescue_boot_open(const struct rescue_boot *rescue, struct view key,
                                         const struct digest *vm, uint64_t start_generation,
                                         struct secret *ret_passphrase,
                                         struct refusal *ret_refusal);

/* Turns the VM's manifest into that of the machine which boots the rescue image. The disk, the size
 * and the CPU level stay the VM's. */
void rescue_boot_adapt(const struct rescue_boot *rescue, struct image_manifest *manifest);

#endif
