/*
 * What a backup keeps of its VM besides the image (docs/guide/backups.md). It is a box (vm_box.h)
 * under the image's own key, which no node gets, and for the digest of the image's manifest:
 *
 *     format (u8) = 1 | LaunchPolicy | firewall | count (u8) | networks    each behind its size
 * (u16)
 *
 * Format 2 is the same, for a VM that had a vTPM. Format 3 is only for a VM with a later machine
 * option, and ends with the whole set (u32). Format 4 is only for a VM with a key share, and adds
 * the service's public key to format 3. Releases without shares therefore refuse to import it.
 */
#ifndef TCCP_PROTOCOL_BACKUP_SETTINGS_H
#define TCCP_PROTOCOL_BACKUP_SETTINGS_H

#include "lib/protocol/vm/vm_spec.h"

enum { BACKUP_SETTINGS_SIZE_MAX = 16 * 1024 }; /* bytes, of the box */

/* The nonce must be fresh. */
WARN_UNUSED enum status backup_spec_seal(const struct vm_spec *spec, struct view image_key,
                                         const struct digest *image,
                                         const uint8_t nonce[AEAD_NONCE_SIZE],
                                         struct bytes *ret_box);
/* Replaces those settings of *spec that the box holds. STATUS_UNTRUSTED: it was changed, or belongs
 * to another image or key. STATUS_MALFORMED: it needs a later release. */
WARN_UNUSED enum status backup_spec_open(struct view box, struct view image_key,
                                         const struct digest *image, struct vm_spec *spec);
/* The same for the plaintext. */
WARN_UNUSED enum status backup_spec_parse(struct view bytes, struct vm_spec *spec);

#endif
