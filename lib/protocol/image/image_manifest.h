/* What a VM runs: the customer's signed description of an encrypted image
 * (docs/internals/protocol.md, section 4). */
#ifndef TCCP_PROTOCOL_IMAGE_MANIFEST_H
#define TCCP_PROTOCOL_IMAGE_MANIFEST_H

#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/types/guest_platform.h"
#include "lib/protocol/types/second_disk_name.h"
#include "lib/protocol/wire/signed_message.h"

enum {
    IMAGE_MANIFEST_SIZE_MAX = 4096,
    IMAGE_COMMAND_LINE_LENGTH_MAX = 2047,
    IMAGE_VCPU_COUNT_MAX = 1024,
};
#define IMAGE_BLOB_SIZE_MAX (UINT64_C(1) << 46)   /* bytes */
#define IMAGE_MEMORY_SIZE_MAX (UINT64_C(1) << 44) /* bytes */

struct image_blob {
    struct digest digest; /* SHA-256 */
    uint64_t size;        /* bytes; 0: there is none */
};
/* Of one that there is. */
bool image_blob_is_valid(const struct image_blob *blob);

/* What a VM of the image finds on its second disk of that name. */
struct image_disk {
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    struct image_blob blob;
    uint64_t size; /* bytes, as the guest sees it */
};

struct image_manifest {
    struct image_blob disk; /* always */
    struct image_blob kernel, initrd;
    char command_line[IMAGE_COMMAND_LINE_LENGTH_MAX + 1]; /* only with a kernel */
    struct digest kernel_profile;                         /* zeroes: none */
    uint32_t vcpu_count;
    uint64_t memory_size; /* bytes, a multiple of IMAGE_MEMORY_UNIT */
    struct guest_platform platform;
    unsigned second_disk_count;
    struct image_disk second_disks[SECOND_DISK_COUNT_MAX]; /* no name comes twice */
};

/* NULL: it has no second disk of that name. */
const struct image_disk *image_manifest_disk(const struct image_manifest *manifest,
                                             const char *name);

/* NULL, or the name of the field that no manifest can have; nothing is changed then. */
WARN_UNUSED const char *image_manifest_set_size(struct image_manifest *manifest,
                                                uint32_t vcpu_count, uint64_t memory_size);

/* The document's bytes. STATUS_MALFORMED where image_manifest_parse() would refuse them. */
WARN_UNUSED enum status image_manifest_build(const struct image_manifest *manifest,
                                             struct bytes *ret_document);
/* REFUSAL_MALFORMED, saying which field; REFUSAL_TOO_LARGE. Not signatures. */
WARN_UNUSED enum status image_manifest_parse(struct view document,
                                             struct image_manifest *ret_manifest,
                                             struct refusal *refusal);
/* H(manifest) of all that is bound to it: SHA-256 of the exact bytes. */
static inline struct digest image_manifest_digest(struct view document)
{
    return sha256(document);
}

/* The customer's signature, over the perimeter and epoch 0: an image outlives epochs. */
WARN_UNUSED enum status image_manifest_sign(struct view document, const struct digest *perimeter_id,
                                            const struct signer *cust_sign,
                                            struct bytes *ret_signature);
WARN_UNUSED enum status image_manifest_check(struct view document, struct view signature,
                                             const struct digest *perimeter_id,
                                             const struct public_key *cust_sign,
                                             struct refusal *refusal);

#endif
