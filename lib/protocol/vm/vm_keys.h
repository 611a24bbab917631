/*
 * A VM's keys (docs/internals/protocol.md, section 10), all by HKDF-SHA256 and of 32 bytes:
 *
 *     K_VM         of the image's, with a salt  info = "tccp-vm-key"
 *     image key    of the image's key         info = "tccp-image-key"
 *     ... of its second disk                  info = "tccp-image-disk-key" | the disk's name
 *     overlay key  of K_VM                    info = "tccp-overlay-key" | vm | generation (u64)
 *     disk key     of K_VM                    info = "tccp-disk-key" | vm
 *     ... if ephemeral                        info = "tccp-ephemeral-key" | vm | generation (u64)
 *     others       of K_VM                    info = their tag | vm
 *
 * Image key and overlay key are lower-case hexadecimal text: LUKS in QEMU takes text only. Neither
 * perimeter nor epoch is in any: the image was sealed before it was known where it would run, and
 * outlives epochs; the vm id binds the perimeter.
 */
#ifndef TCCP_PROTOCOL_VM_KEYS_H
#define TCCP_PROTOCOL_VM_KEYS_H

#include "lib/base/secret.h"
#include "lib/base/sha256.h"

enum {
    VM_PASSPHRASE_SIZE = 64, /* characters, without a NUL */
    VM_KEY_SALT_SIZE = 32,
};

/* K_VM of one VM: no node learns the image's key from it, nor the K_VM of another VM. With an empty
 * salt it is the image's key itself, as guest version 1 has it. */
WARN_UNUSED enum status vm_key_derive(struct view image_key, struct view salt,
                                      struct secret *ret_key);
/* For the one purpose that the tag names. key: K_VM. */
WARN_UNUSED enum status vm_subkey(struct view key, const char *tag, const struct digest *vm,
                                  struct secret *ret_subkey);

/* Of the disk that the customer seals. key: the image's, VM_KEY_SIZE bytes. */
WARN_UNUSED enum status vm_image_key(struct view key, struct secret *ret_passphrase);
/* Likewise, of an image's second disk: who gets that disk reads no other. name: valid. */
WARN_UNUSED enum status vm_image_disk_key(struct view key, const char *name,
                                          struct secret *ret_passphrase);
/* Of what the VM writes: another one for each VM and each generation. */
WARN_UNUSED enum status vm_overlay_key(struct view key, const struct digest *vm,
                                       uint64_t generation, struct secret *ret_passphrase);
/* Of a disk that lasts: the key of each of its layers follows from it. */
WARN_UNUSED enum status vm_disk_key(struct view key, const struct digest *vm,
                                    struct secret *ret_key);
/* The same for the ephemeral disk of the run that began at `start_generation`. */
WARN_UNUSED enum status vm_ephemeral_disk_key(struct view key, const struct digest *vm,
                                              uint64_t start_generation, struct secret *ret_key);

#endif
