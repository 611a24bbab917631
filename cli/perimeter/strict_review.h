/* A key holder's part in strict mode, for `ete sign` and `ete endorse`. strict_rules.h has the
 * rules, and this module reads the options, tells the holder, and signs. */
#ifndef TCCP_CLI_STRICT_REVIEW_H
#define TCCP_CLI_STRICT_REVIEW_H

#include "cli/perimeter/confirmations.h"
#include "cli/perimeter/strict_rules.h"

struct strict_review {
    enum strict_mode mode;
    struct signer_facts facts;
    struct strict_objection pending; /* It has to be settled before the endorsement is extended. */
    char path[PATH_MAX];
};

/* Call it after closed_review_run(). It reads --strict, --lapse and --strict-statement, refuses
 * what breaks a rule, and writes nothing. `confirmations` is NULL for `ete sign`. */
enum exit_code strict_review_run(const struct closed_review *closed,
                                 const struct confirmations *confirmations,
                                 struct strict_review *ret_review);

/* Updates the ledger, and signs the statement if there is one. Call it just before
 * closed_review_commit(), so that a founding that was killed in between can be repeated. */
enum exit_code strict_review_commit(const struct strict_review *review,
                                    const struct closed_review *closed);

/* Adds the mode and the statement's file to an answer. */
void strict_review_describe(const struct strict_review *review, const struct closed_review *closed,
                            struct value *object);

#endif
