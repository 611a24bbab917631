/*
 * From a pinned perimeter id to everything that is in force in that perimeter, offline
 * (docs/internals/protocol.md, section 1).
 */
#ifndef TCCP_PERIMETER_BUNDLE_H
#define TCCP_PERIMETER_BUNDLE_H

#include "lib/perimeter/cluster_trust.h"
#include "lib/perimeter/manifest.h"

/* Everything in force, verified. */
struct bundle {
    struct perimeter_root root; /* with all successions applied */
    struct manifest *manifest;
    bool manifest_expired;
    bool has_endorsement; /* signed by the keys in force and of this epoch, whatever its dates */
    bool endorsed;        /* and it is valid now */
    struct endorsement endorsement; /* if has_endorsement */
    struct refusal unendorsed;      /* why it is not endorsed */
    struct perimeter_memory seen;   /* for perimeter_memory_raise() */
};
void bundle_free(struct bundle *bundle);
DEFINE_OWN_POINTER(bundle, bundle_free)

/*
 * Verifies the bytes of a PerimeterBundle: the root is the pinned one, successions follow without a
 * gap, manifest and endorsement are signed by the keys in force, valid now, and of one epoch;
 * nothing is older than what was seen before.
 */
WARN_UNUSED enum status bundle_check(struct view bytes,
                                     const struct bundle_expectation *expectation,
                                     struct bundle **ret_bundle, struct refusal *ret_refusal);
/* The same of a bundle that came as part of a message. */
WARN_UNUSED enum status bundle_check_message(const Tccp__PerimeterBundle *message,
                                             const struct bundle_expectation *expectation,
                                             struct bundle **ret_bundle,
                                             struct refusal *ret_refusal);

/* The scope of what is signed in this perimeter now. */
static inline struct scope bundle_scope(const struct bundle *bundle)
{
    return (struct scope){bundle->root.id, bundle->manifest->epoch};
}

#endif
