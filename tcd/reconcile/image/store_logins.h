/*
 * The image store of tcd.conf, with the login that the operator has left for a customer or for the
 * nodes (docs/operate/image-store.md). Files are read for each request, so a change needs no
 * restart. None of this is in the replicated state.
 *
 * A customer's file is named by the authenticated key id alone, so no request can lead to the
 * nodes' login or to another customer's.
 */
#ifndef TCCP_TCD_STORE_LOGINS_H
#define TCCP_TCD_STORE_LOGINS_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/protocol/image/image_store.h"

struct store_logins {
    const struct image_store *store; /* without a login */
    const char *directory;
    const char *member; /* for refusals */
};

/* Without a store the URL is empty, and without a file the login. Refusals: IMAGE_STORE. */
WARN_UNUSED enum status store_logins_of_customer(const struct store_logins *logins,
                                                 const struct digest *key_id,
                                                 struct image_store *ret_store,
                                                 struct refusal *ret_refusal);
/* Likewise. */
WARN_UNUSED enum status store_logins_of_nodes(const struct store_logins *logins,
                                              struct image_store *ret_store,
                                              struct refusal *ret_refusal);

#endif
