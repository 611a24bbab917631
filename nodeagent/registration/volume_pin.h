/*
 * Which coordinators a closed node obeys while its volume is open (ADR 185).
 *
 * Invariants:
 * - A coordinator with another seed is obeyed only once it has sent the key of the volume's label.
 *   That takes the seed of the volume's epoch, and closed members give theirs only to closed ones.
 * - The pin is never on the drive, where the operator could put older blocks back. The run that
 *   unlocks the volume writes it to a file in memory, and no later agent starts without that file.
 */
#ifndef TCCP_NODEAGENT_VOLUME_PIN_H
#define TCCP_NODEAGENT_VOLUME_PIN_H

#include "lib/base/refusal.h"
#include "lib/protocol/registration/volume_keys.h"

/* It holds no secret. The file has these bytes, because only this program reads it, in one boot. */
struct volume_pin {
    struct scope scope;    /* of the volume's label */
    struct digest key;     /* SHA-256 of the label's key */
    struct digest tc_sign; /* SHA-256 of that of the last coordinator that has sent the key */
};

WARN_UNUSED enum status volume_pin_load(const char *path, struct volume_pin *ret_pin);
WARN_UNUSED enum status volume_pin_store(const struct volume_pin *pin, const char *path);

/* Pure. Refuses unless a registration's sealed volume keys include the pinned one. */
WARN_UNUSED enum status volume_pin_check(const struct volume_pin *pin, struct view sealed_keys,
                                         const struct private_key *tk_kem,
                                         struct refusal *ret_refusal);

#endif
