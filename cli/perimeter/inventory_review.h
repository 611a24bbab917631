/*
 * Holds a manifest against the key holder's inventory, for the commands that sign or adopt it.
 * cli/inventory/allowance.h has the rules; this reads the options, and shows the result.
 *
 * Invariant: of the options, only --image and --firmware-application add anything that is trusted,
 * and `ete approve` takes both from the holder.
 */
#ifndef TCCP_CLI_INVENTORY_REVIEW_H
#define TCCP_CLI_INVENTORY_REVIEW_H

#include "cli/inventory/inventory_files.h"

enum { REVIEW_IMAGE_COUNT_MAX = 16 };

struct inventory_review {
    /* The caller sets these, and leaves the rest zero. */
    const struct cli *cli;
    const char *action; /* For messages, such as "sign this manifest". */
    const char *key_path;
    const struct perimeter_root *root;
    struct view ledger;
    const struct manifest *manifest;
    bool is_in_force; /* The manifest has all its signatures. */

    struct inventory inventory;
    struct allowance_request request;
    /* What the options have given. */
    size_t image_count;
    struct closed_image images[REVIEW_IMAGE_COUNT_MAX];
    struct closed_firmware firmware;
    /* Its `roles` are NULL unless inventory_review_derive() has succeeded. */
    struct allowance allowance;
};
void inventory_review_free(struct inventory_review *review);
DEFINE_OWN_VALUE(inventory_review, inventory_review_free)

/* Loads the inventory. */
enum exit_code inventory_review_begin(struct inventory_review *review);
/* Reads and shows --image, --with, --like and --firmware-application. */
enum exit_code inventory_review_read_options(struct inventory_review *review);
bool inventory_review_was_given(const struct inventory_review *review, enum image_role role);

/* Refuses a manifest that is not closed, or that allows anything unknown or withdrawn. */
enum exit_code inventory_review_derive(struct inventory_review *review);
/* Reports what allowance.h has objected to, with a hint. */
enum exit_code inventory_review_object(const struct inventory_review *review, enum status status,
                                       const struct allowance_objection *objection);
/* Says what the manifest changes. It does nothing if no allowance was derived. */
enum exit_code inventory_review_show(const struct inventory_review *review);

/* Saves the inventory. Call it after the confirmation, and before the signature. */
enum exit_code inventory_review_commit(struct inventory_review *review);

/* Adds the given images and applications, and the allowed and withdrawn entries, to an answer. */
void inventory_review_describe(const struct inventory_review *review, struct value *object);

#endif
