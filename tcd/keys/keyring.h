/*
 * The keys that a member has at this moment.
 *
 * Invariants:
 * - Only tcd/server writes the fields. The other parts hold a const pointer and read a field each
 *   time they need it, because both are set late and the credentials are replaced.
 * - Both pointers are set while the member runs, so a part that acts only as the leader finds them.
 */
#ifndef TCCP_TCD_KEYRING_H
#define TCCP_TCD_KEYRING_H

#include "lib/protocol/wire/signed_message.h"
#include "tcd/keys/authority.h"
#include "tcd/keys/credentials.h"

struct keyring {
    struct authority *authority;     /* NULL until the member has the cluster's seed */
    struct credentials *credentials; /* NULL until it runs */
    struct digest prepared_rotation; /* The rotation_id() of a stored next seed, or zero. */
};

/* tc_sign, in the authority's custody. */
struct signer keyring_signer(const struct keyring *keyring);

#endif
