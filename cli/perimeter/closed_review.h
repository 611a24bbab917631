/*
 * A key holder's part in the statement on closed members (ADR 154), for `ete sign` and `ete
 * endorse`.
 *
 * Invariants, which the key's ledger carries from one command to the next:
 *  - A key signs the statement only if it has checked every policy that it ever approved in the
 *    epoch, and only after cli/perimeter/inventory_review.h has accepted the manifest.
 *  - Once it has signed the statement, it signs nothing in that epoch without that review.
 *  - It first signs the statement either when the epoch is founded, or after it has verified a
 *    complete statement of the other holders. Former holders count only for a key that the last
 *    succession added, and only until that key has endorsed a seed.
 *  - A key that has known a closed epoch endorses a new open one only with --allow-open.
 */
#ifndef TCCP_CLI_CLOSED_REVIEW_H
#define TCCP_CLI_CLOSED_REVIEW_H

#include "cli/perimeter/inventory_review.h"
#include "cli/perimeter/signing.h"

#include "lib/perimeter/endorsement_request.h"

#include <limits.h>

/* The statement lies beside the document with which it was signed. */
#define CLOSED_MEMBERS_SUFFIX ".closed"

/* What a key needs in order to join a closed epoch that is already running. */
#define JOIN_OPTIONS                                                                               \
    "--closed FILE (from `tccpctl perimeter show --closed FILE`), each --image and each --with"

struct closed_review {
    /* The caller sets these, and leaves the rest zero. */
    const struct cli *cli;
    const struct signing *signing;
    const struct manifest *manifest;
    const struct endorsement_request *request; /* NULL for `ete sign` */
    const char *out_path;                      /* of the manifest or the endorsement */

    struct bytes ledger;
    struct inventory_review inventory;
    struct digest_set policies; /* that the manifest enforces */
    struct digest_set checked;  /* in this epoch, now or earlier */
    bool signs_statement;
    bool omits_file;  /* A coordinator that is behind would refuse the statement's file. */
    bool is_founding; /* The statement begins with this request. */
    struct digest seed;
    char path[PATH_MAX];
};
void closed_review_free(struct closed_review *review);
DEFINE_OWN_VALUE(closed_review, closed_review_free)

/* Loads the key's ledger and inventory. */
enum exit_code closed_review_begin(struct closed_review *review);

/* Reads --image, --with, --closed and the options about firmware, shows the images, and refuses
 * what would break an invariant. It writes nothing. */
enum exit_code closed_review_run(struct closed_review *review);

/* Updates the ledger and the inventory, and signs the statement if there is one. Call it after the
 * confirmation and before the main document is signed, so that a command that was killed can be
 * repeated. */
enum exit_code closed_review_commit(struct closed_review *review);

/* Signs a statement that travels beside the main document, unless its file has this signature. */
enum exit_code closed_review_sign_beside(const struct closed_review *review,
                                         const struct signing_job *job);

/* Adds the images and the statement's file to an answer. */
void closed_review_describe(const struct closed_review *review, struct value *object);

#endif
