/*
 * Boxes: what a VM's owners and its node send each other through the coordinator, which keeps it.
 *
 *     nonce (12 bytes) | AES-256-GCM under vm_subkey(K_VM, the kind's tag), without aad
 */
#ifndef TCCP_PROTOCOL_VM_BOX_H
#define TCCP_PROTOCOL_VM_BOX_H

#include "lib/base/sha256.h"
#include "lib/crypto/aead.h"

enum {
    VM_BOX_OVERHEAD = AEAD_NONCE_SIZE + AEAD_TAG_SIZE,
    LAST_WORDS_SIZE_MAX = 4096, /* bytes of plaintext */
};

enum vm_box {
    BOX_IMAGE_KEY,   /* "tccp-box-image-key": the passphrase of the image's disk */
    BOX_BOOT_DATA,   /* "tccp-box-boot-data" */
    BOX_LAST_WORDS,  /* "tccp-box-last-words": the end of the console's log */
    BOX_BACKUP,      /* "tccp-box-backup": of an image instead of a VM (backup_settings.h) */
    BOX_BACKUP_GAP,  /* "tccp-box-backup-gap": likewise; the second disks that a backup lacks */
    BOX_DISK_KEY,    /* "tccp-box-disk-key": the key of a second disk (second_disk.h) */
    BOX_DISK_ORIGIN, /* "tccp-box-disk-origin": of a second disk instead of a VM (disk_origin.h) */
    BOX_HEALTH,      /* "tccp-box-health": what findings are about (health_message.h) */

    BOX_VM_ORIGIN, /* "tccp-box-vm-origin": of the successor of a rekey (rekey.h) */

    BOX_BACKUP_OWNERS,     /* "tccp-box-backup-owners": of an image (backup_description.h) */
    BOX_BACKUP_OWNER_LIST, /* "tccp-box-backup-owner-list": the same for a VM with an owner list */

    BOX_BACKUP_DESTINATION, /* "tccp-box-backup-destination": an owner's bucket (backup_layout.h) */
    BOX_BACKUP_MANIFEST,    /* "tccp-box-backup-manifest": of an incremental backup */
    BOX_BACKUP_EXTRAS,      /* "tccp-box-backup-extras": of an image (vm_spec_forms.h) */
    BOX_BACKUP_LINEAGE,     /* "tccp-box-backup-lineage": the keys of a VM's predecessors */

    BOX_SHARE, /* "tccp-box-share": under the key of one release instead of K_VM (share.proto) */
};

/* The key of one kind of box of one VM. key: K_VM. */
WARN_UNUSED enum status vm_box_key(struct view key, enum vm_box kind, const struct digest *vm,
                                   struct secret *ret_box_key);
/* nonce: fresh. */
WARN_UNUSED enum status vm_box_seal(struct view box_key, const uint8_t nonce[AEAD_NONCE_SIZE],
                                    struct view plaintext, struct bytes *ret_box);

/* STATUS_UNTRUSTED, STATUS_MALFORMED. key: K_VM. The caller wipes what is no secret. */
WARN_UNUSED enum status vm_box_open(struct view key, enum vm_box kind, const struct digest *vm,
                                    struct view box, struct bytes *ret_plaintext);
WARN_UNUSED enum status vm_box_open_secret(struct view key, enum vm_box kind,
                                           const struct digest *vm, struct view box,
                                           struct secret *ret_plaintext);

#endif
