/*
 * What a manifest lets hold a key, derived from a key holder's inventory (ADR 154). Pure.
 *
 * Invariants:
 * - A manifest only proposes. Each image, firmware, TPM and CA that it allows is an entry of the
 *   inventory, or the manifest is refused. Nothing counts because it was checked earlier.
 * - The result is exact: an image is in it if and only if the manifest lets it boot as a member or
 *   with the host profile. A reference set counts even after its end, because the operator may set
 *   the hosts' date.
 * - No new signature allows a withdrawn entry.
 */
#ifndef TCCP_CLI_ALLOWANCE_H
#define TCCP_CLI_ALLOWANCE_H

#include "cli/inventory/inventory.h"

struct allowance_request {
    const struct manifest *manifest;
    uint64_t first_closed_epoch; /* All epochs since this one have been closed. */
    /* The manifest has been signed before, so withdrawals by later versions do not count. */
    bool is_signed;
    /* Other keys have signed it, and the caller only asks which known entries it allows. What is
     * unknown or withdrawn is no reason to refuse. */
    bool is_lenient;
};

/* It is valid until an entry is added to its inventory. */
struct allowance {
    uint8_t *roles; /* For each entry, bit n says that it is allowed for the enum image_role n. */
    size_t image_count;
    struct closed_image *images;
    size_t ordinary_node_count; /* These nodes may boot something that is not a closed image. */
    bool is_partial;            /* A lenient derivation has met a policy that it cannot explain. */
};
void allowance_free(struct allowance *allowance);
DEFINE_OWN_VALUE(allowance, allowance_free)

/* Says why a manifest was refused, so that the caller can tell the holder what to do. */
struct allowance_objection {
    enum {
        OBJECTION_POLICY,   /* A policy allows something that no image explains. */
        OBJECTION_NO_SET,   /* The holder has not been given a reference set. */
        OBJECTION_UNKNOWN,  /* The inventory lacks an entry of this `kind`. */
        OBJECTION_WITHDRAWN /* An entry of this `kind` was withdrawn. */
    } cause;
    Tccp__InventoryKind kind;
    const Tccp__InventoryEntry *withdrawn;
    struct refusal refusal;
};

WARN_UNUSED enum status allowance_derive(const struct inventory *inventory,
                                         const struct allowance_request *request,
                                         struct allowance *ret_allowance,
                                         struct allowance_objection *ret_objection);

/* Adds all the hardware that the manifest allows to the inventory, without any check. */
WARN_UNUSED enum status allowance_adopt(struct inventory *inventory,
                                        const struct manifest *manifest,
                                        struct allowance_objection *ret_objection);

/* Refuses an image that was built for another perimeter, or for an epoch that it must not serve. */
WARN_UNUSED enum status allowance_check_image(const struct allowance_request *request,
                                              const struct image_identity *identity,
                                              struct refusal *ret_refusal);

/* Whether it is certain that the manifest does not allow the entry with this index. */
bool allowance_excludes(const struct allowance *allowance, const Tccp__Inventory *inventory,
                        size_t index);
bool allowance_has_image(const struct allowance *allowance, const struct digest *digest);
/* Whether the members' policy names one of the inventory's images for its epoch. */
bool allowance_names_member_image(const struct inventory *inventory,
                                  const struct manifest *manifest);

#endif
