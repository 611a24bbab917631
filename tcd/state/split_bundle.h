/* A bundle's documents as separate byte strings, which is how commands carry them. */
#ifndef TCCP_TCD_SPLIT_BUNDLE_H
#define TCCP_TCD_SPLIT_BUNDLE_H

#include "tcd/state/in_force.h"

struct split_bundle {
    struct bytes root, manifest;
    struct bytes endorsement; /* Empty if there is none. */
    size_t succession_count;
    struct bytes successions[SUCCESSION_COUNT_MAX];
};
void split_bundle_free(struct split_bundle *split);
DEFINE_OWN_VALUE(split_bundle, split_bundle_free)

/* Replaces the content of `split`. The bundle must have been verified. */
WARN_UNUSED enum status split_bundle_of(struct view bundle, struct split_bundle *split);
/* The result points into `split`. */
struct in_force_documents split_bundle_documents(const struct split_bundle *split);

#endif
