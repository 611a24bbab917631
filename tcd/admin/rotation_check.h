/* What must hold before an epoch ends, so that no seed and no VM is lost. */
#ifndef TCCP_TCD_ROTATION_CHECK_H
#define TCCP_TCD_ROTATION_CHECK_H

#include "tcd/admin/admin.h"

/* Names the manifest, the key holders and the seed of these documents. */
struct digest rotation_id(const struct bundle *next);

/* Can the state and the nodes follow into the epoch of this manifest? */
WARN_UNUSED enum status rotation_check_state(const struct admin *admin, const struct manifest *next,
                                             struct refusal *ret_refusal);
/* For the leader: has every member stored the seed and these very documents? */
WARN_UNUSED enum status rotation_check_members(const struct admin *admin, const struct bundle *next,
                                               struct refusal *ret_refusal);
/* All seeds so far, wrapped under the one that these documents endorse. */
WARN_UNUSED enum status rotation_wrap_seeds(const struct admin *admin, const struct bundle *next,
                                            struct bytes *ret_former_seeds);

#endif
