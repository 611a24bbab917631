/*
 * Unlocks a closed host's volume. Its random key lies in the label, wrapped under a key that the
 * coordinator derives from its seed and the host's EK:
 *
 *     "TCCPVOL1" | u64 epoch | EK (32) | nonce (12) | AES-GCM of the key, with all before it as aad
 *
 * Invariants:
 * - The kernel parses the volume only under a key that came out of an authentic label, or that was
 *   drawn just now. The operator knows neither, and so cannot write a file system for it.
 * - A volume is formatted only while its label is blank. The label is written after the format, and
 *   before the volume is used, so a power cut loses nothing.
 * - A label keeps the epoch in which its key was drawn, because that seed's holder may know the
 *   key.
 */
#ifndef TCCP_APPLIANCE_VOLUME_H
#define TCCP_APPLIANCE_VOLUME_H

#include "lib/base/secret.h"
#include "lib/base/sha256.h"

enum { VOLUME_KEY_SIZE = 64, VOLUME_WRAPPING_KEY_SIZE = 32 };

struct volume_wrapping {
    struct digest ek;
    struct view key;
};

/*
 * Has init mount the volume, after formatting it if the label is blank. wrappings[0] is this host's
 * own. Any others are those of TPMs that it replaces, and a label under one of them is rewritten.
 * Blocks. On failure, ret_sentence (INIT_SENTENCE_SIZE characters) says why and what to do.
 */
WARN_UNUSED enum status volume_unlock(int link, uint64_t epoch,
                                      const struct volume_wrapping *wrappings, size_t count,
                                      char *ret_sentence);

/* The epoch that the label claims, or 0 if it is blank or damaged. Blocks. */
uint64_t volume_epoch(int link);

struct volume_label {
    uint64_t epoch;
    struct digest ek;
    struct view nonce, header, wrapped_key;
};

/* The result points into `record`, and is not authenticated yet. */
WARN_UNUSED enum status volume_label_parse(struct view record, struct volume_label *ret_label);

#endif
