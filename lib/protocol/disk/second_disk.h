/*
 * The key of a second disk (docs/internals/protocol.md, section 13). Whoever adds the disk draws
 * the key, seals it to each owner, and signs that: the disk's deed, which the coordinator keeps.
 *
 *     deed     = document | its maker's signature                 each behind its size (u16)
 *     document = format (u8) = 1 | salt (32 bytes) | name | count (u8) | {key | envelope} ...
 *     id       = H("tccp-disk-id": the maker's key, salt)
 *     envelope = HPKE-Seal(an owner's key, info = sealing_info(SEALING_DISK), aad = id, the key)
 *
 * Format 2 is the same, for a disk whose key only VMs with a key share get. Releases without shares
 * refuse it, and so cannot attach such a disk.
 *
 * The maker is the first of the owners. A VM's node gets the key in a box (vm_box.h) under the VM's
 * key for such boxes, for H(id | name): so it knows that an owner of the VM wants this disk there,
 * under this name. That key is all that a node has to keep for disks that come later. Where the
 * disk has an origin (disk_origin.h) the box is for H(id | name | 0 | H(origin)): a node that
 * overlooks the origin, and would show the guest zeroes in its place, does not get the key.
 */
#ifndef TCCP_PROTOCOL_SECOND_DISK_H
#define TCCP_PROTOCOL_SECOND_DISK_H

#include "lib/protocol/types/second_disk_name.h"
#include "lib/protocol/vm/guest_setup.h"
#include "lib/protocol/vm/owner_list.h"
#include "lib/protocol/wire/signed_message.h"

enum {
    DISK_DEED_SIZE_MAX = 1024,
    DISK_DEED_SALT_SIZE = 32,
    DISK_KEY_BOX_SIZE = VM_KEY_SIZE + VM_BOX_OVERHEAD,
};

/* Its views point into the bytes that it was read from. */
struct disk_deed {
    struct view document, signature, salt;
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    bool needs_share;
    unsigned owner_count;
    struct {
        struct view key; /* SubjectPublicKeyInfo */
        struct view envelope;
    } owners[GUEST_OWNER_COUNT_MAX];
};

struct disk_deed_content {
    const char *name; /* valid */
    struct view key;  /* VM_KEY_SIZE bytes, fresh */
    const struct private_key *maker;
    const struct public_key *other_owner; /* NULL: there is none */
    bool needs_share;
};

struct disk_deed_entropy {
    uint8_t salt[DISK_DEED_SALT_SIZE];
    uint8_t envelopes[GUEST_OWNER_COUNT_MAX][HPKE_ENTROPY_SIZE];
};

/* entropy: fresh. */
WARN_UNUSED enum status disk_deed_make(const struct disk_deed_content *content,
                                       const struct scope *scope,
                                       const struct disk_deed_entropy *entropy,
                                       struct bytes *ret_deed, struct digest *ret_id);
/* Takes it apart, and verifies nothing. STATUS_MALFORMED. */
WARN_UNUSED enum status disk_deed_parse(struct view bytes, struct disk_deed *ret_deed);
/*
 * Parses it, and verifies its maker's signature. Anybody can make a deed: the caller still has to
 * know the maker. Refusals: MALFORMED, BAD_SIGNATURE.
 */
WARN_UNUSED enum status disk_deed_check(struct view bytes, const struct scope *scope,
                                        struct disk_deed *ret_deed, struct digest *ret_id,
                                        struct refusal *refusal);
/* The scope in which the deed has this id, which is a hash over the epoch. It is `current` unless
 * the disk is from before a rotation. The deed still has to be checked. */
struct scope disk_deed_scope(struct view bytes, struct view id, const struct scope *current);
/* Its owners before any list. */
struct owner_list owner_list_of_deed(const struct digest *id, const struct disk_deed *deed);
/* Of a deed that was checked. Refusals: NOT_AUTHORIZED (the key is no owner's), TICKET. */
WARN_UNUSED enum status disk_deed_open(const struct disk_deed *deed, const struct scope *scope,
                                       const struct private_key *owner, struct secret *ret_key,
                                       struct refusal *refusal);

/* vm_key: of vm_box_key(K_VM, BOX_DISK_KEY, vm). origin: its box, or empty. nonce: fresh. */
WARN_UNUSED enum status disk_key_box_seal(struct view vm_key, const struct digest *disk,
                                          const char *name, struct view origin,
                                          struct view disk_key,
                                          const uint8_t nonce[AEAD_NONCE_SIZE],
                                          struct bytes *ret_box);
/* The key stands where that of vm_disk_key() does for a first disk. STATUS_UNTRUSTED: the box is
 * for another VM, disk, name or origin, or was changed. STATUS_MALFORMED. */
WARN_UNUSED enum status disk_key_box_open(struct view vm_key, const struct digest *disk,
                                          const char *name, struct view origin, struct view box,
                                          struct secret *ret_disk_key);

#endif
