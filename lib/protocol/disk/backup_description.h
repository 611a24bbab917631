/*
 * What a backup says about itself (ADR 194). It is a SignedMessage by the signer of the backup's
 * manifest, so it can be verified without the backup's key. The document is:
 *
 *     format (u8) = 1 | H(manifest) | H(settings) | VM id | time (u64) | flags (u8) | VM name |
 *     signer | owners | count (u8) | names of the data disks left out
 *
 * The names, the signer and `owners` each follow their size (u16). `owners` is a box (vm_box.h)
 * under the backup's key, and holds: perimeter id | epoch (u64) | the VM's launch request. If the
 * VM has an owner list, the box is of another kind, and the list (behind its size) precedes the
 * request.
 */
#ifndef TCCP_PROTOCOL_BACKUP_DESCRIPTION_H
#define TCCP_PROTOCOL_BACKUP_DESCRIPTION_H

#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/owner_list.h"

enum backup_flag {
    BACKUP_IS_RESCUE = 1, /* The time is that of the rescue, and the VM may have had more disks. */
    BACKUP_LACKS_BOOT_DISK = 2,
    BACKUP_LACKS_VTPM = 4,
    BACKUP_LACKS_KERNEL_PROFILE = 8,
    BACKUP_FLAGS_END = 16,
};

struct backup_description {
    struct digest image, settings, vm;
    uint64_t time_s;
    unsigned flags;
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct view signer; /* SubjectPublicKeyInfo */
    struct view owners;
    unsigned left_out_count;
    char left_out[SECOND_DISK_COUNT_MAX][SECOND_DISK_NAME_LENGTH_MAX + 1];
};

/* STATUS_MALFORMED if the parser would refuse it. */
WARN_UNUSED enum status backup_description_build(const struct backup_description *description,
                                                 struct bytes *ret_document);
/* The result points into the document. STATUS_MALFORMED. */
WARN_UNUSED enum status backup_description_parse(struct view document,
                                                 struct backup_description *ret_description);

/* `scope` is that of the request's signature. The nonce must be fresh. */
WARN_UNUSED enum status backup_owners_seal(const struct launch_request *request,
                                           struct view owner_list, const struct scope *scope,
                                           struct view image_key, const struct digest *image,
                                           const uint8_t nonce[AEAD_NONCE_SIZE],
                                           struct bytes *ret_box);

enum backup_reader {
    BACKUP_READER_STRANGER,
    BACKUP_READER_FIRST_OWNER,  /* The signer's right goes back to the reader's own signature. */
    BACKUP_READER_SECOND_OWNER, /* The signer has named the reader, which anybody can do. */
};
/* How the key `reader` is related to the description's signer. For an owner, ret_name is the name
 * under which their shared VM was launched, whatever the description claims. */
enum backup_reader backup_reader_of(const struct backup_description *description,
                                    struct view image_key, struct view reader,
                                    char ret_name[REQUEST_NAME_LENGTH_MAX + 1]);

#endif
