/*
 * PURE. How many of something each of many has, where nobody may have more than so many of them:
 * connections of a user, registrations of a host.
 */
#ifndef TCCP_TCD_SHARES_H
#define TCCP_TCD_SHARES_H

#include "lib/base/sha256.h"
#include "lib/base/table.h"

struct share;

struct shares {
    unsigned count_max; /* of one */
    struct table table;
};

void shares_init(struct shares *shares, unsigned count_max);
/* After all were given back. */
void shares_free(struct shares *shares);

/* One more for whoever has this id. NULL: it has as many as it may, or memory ran out. */
struct share *share_take(struct shares *shares, const struct digest *id);
/* One of them; NULL is ignored. */
void share_give_back(struct shares *shares, struct share *share);

#endif
