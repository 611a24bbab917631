/*
 * A member's part in a recovery from a backup (docs/internals/protocol.md, section 12). It receives
 * the backup, asks the key holders for their shares, installs the seed and the state, and starts
 * again as a survivor (survivor.h).
 *
 * Invariants:
 * - Nothing on the disk changes until the order, the shares and the state have all been verified.
 * - The shares are sealed to a key that exists only in this process. An order therefore works at
 *   most once, and only in the boot that the key holders appraised.
 * - The seed is sealed only under the documents that the order names.
 * - The seed is stored last. A member that is interrupted before that has no seed, and can ask
 *   again. One that is interrupted later continues by itself.
 */
#ifndef TCCP_TCD_RESTORE_H
#define TCCP_TCD_RESTORE_H

#include "lib/base/bytes.h"

struct restore;

/* What has been uploaded, without any check. A handover receives its state in this way too. */
struct view restore_uploaded(const struct restore *restore);

/* The TPM's thread must have finished with it. NULL is ignored. */
void restore_free(struct restore *restore);

#endif
