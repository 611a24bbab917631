/*
 * From a pinned perimeter id to the cluster's keys (docs/internals/protocol.md, section 1): all of
 * a bundle but its manifest, which bundle.h adds. The launcher needs only this of a perimeter.
 */
#ifndef TCCP_PERIMETER_CLUSTER_TRUST_H
#define TCCP_PERIMETER_CLUSTER_TRUST_H

#include "lib/perimeter/endorsement.h"
#include "lib/perimeter/memory.h"

enum { BUNDLE_SIZE_MAX = SIGNED_DOCUMENT_SIZE_MAX + 512 * 1024 };

/* What the verifier knows and asks for. The zero value of every choice is the strict one. */
struct bundle_expectation {
    struct digest perimeter_id;     /* pinned */
    struct perimeter_memory memory; /* highest seen before */
    uint64_t now_s;                 /* wall clock */
    /* Accept an expired manifest (the result says so): for looking at a perimeter, for applying
     * the manifest that follows, and for the registration of a node that holds VMs. */
    bool tolerate_expired_manifest;
    /* Accept a bundle whose seed is not endorsed, or not any more: for a member before its
     * bootstrap, and for `perimeter verify` of a manifest alone. Nothing may be trusted on it but
     * the manifest. */
    bool tolerate_no_endorsement;
};

/* Where a trusted key of the cluster came from. A value. */
struct cluster_trust {
    struct perimeter_root root;
    struct endorsement endorsement; /* .tc_sign is the key under which certificates are trusted */
    struct perimeter_memory seen;   /* without a manifest version */
};

/*
 * From the pinned id to the cluster's key in one step: the CA certificate (DER) carries the root,
 * its successions and the endorsement in an extension; it is self-signed by exactly the endorsed
 * tc_sign. The manifest does not travel in it; it comes as a bundle later.
 */
WARN_UNUSED enum status cluster_trust_check(struct view ca_certificate,
                                            const struct bundle_expectation *expectation,
                                            struct cluster_trust *ret_trust,
                                            struct refusal *ret_refusal);

/* What goes into that extension: a PerimeterBundle without its manifest. */
WARN_UNUSED enum status cluster_trust_extension(const Tccp__PerimeterBundle *bundle,
                                                struct bytes *ret_extension);

/* The first two steps of every check. The bytes of a PerimeterBundle, with nothing verified; the
 * caller frees the message. */
WARN_UNUSED enum status bundle_read(struct view bytes, Tccp__PerimeterBundle **ret_message,
                                    struct refusal *ret_refusal);
/* The pinned root with all its successions, which must contain the chains in the memory. */
WARN_UNUSED enum status bundle_root_check(const Tccp__PerimeterBundle *message,
                                          const struct bundle_expectation *expectation,
                                          struct perimeter_root *ret_root,
                                          struct refusal *ret_refusal);

#endif
