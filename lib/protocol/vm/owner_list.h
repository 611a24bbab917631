/*
 * The signed list of a VM's or a data disk's owners (docs/internals/protocol.md, "Owner lists"). It
 * is a chain of tables (owner_table.h) that begins at the launch request or the disk's key grant,
 * and the last table is the one in force. Pure.
 *
 *     list     = count (u8) | {table | signature} ... | {key | envelope} ...
 *     envelope = HPKE-Seal(an administrator's key, info = sealing_info(SEALING_LISTED),
 *                          aad = the subject, the subject's secret)
 *
 * Each field in braces follows its size (u16). Signatures and envelopes are of epoch 0, so that
 * they outlive a rotation. Invariants:
 *
 * - Each table is signed by an administrator of the table before it, and has a higher number.
 * - Only the first owner hands that position over, and a table that does so stays in the chain.
 * - Only the administrators of the last table have an envelope.
 * - A signer leaves out the tables that were made since it became an administrator. So a chain
 *   grows with the generations of administrators, and not with the number of changes.
 *
 * A removed administrator can still sign a chain that is valid by itself. Only somebody who has
 * seen the removal can refuse that one, with owner_list_check_successor().
 */
#ifndef TCCP_PROTOCOL_OWNER_LIST_H
#define TCCP_PROTOCOL_OWNER_LIST_H

#include "lib/owners/owner_table.h"
#include "lib/protocol/vm/guest_setup.h"

/* It owns nothing: its views point into the bytes that it was read from. */
struct owner_list {
    struct view bytes; /* empty for table number 0 */
    struct owner_table table;
    struct view links, grants;
    struct view keys[OWNER_COUNT_MAX]; /* of the administrators, in the table's order */
    struct view envelopes[OWNER_COUNT_MAX];
};

/* The owners before any list. These are public keys, and the second one may be empty. */
struct owner_list owner_list_initial(const struct digest *subject, struct view first,
                                     struct view second);
struct owner_list owner_list_of_launch(const struct digest *vm, const struct guest_setup *setup);

/* Takes it apart, and verifies nothing. STATUS_MALFORMED. */
WARN_UNUSED enum status owner_list_parse(struct view bytes, struct owner_list *ret_list);
/*
 * Parses a list and verifies its chain from `initial`, which the caller has authenticated. Without
 * bytes, the result is `initial`. Refusals: MALFORMED, NOT_AUTHORIZED, BAD_SIGNATURE.
 */
WARN_UNUSED enum status owner_list_verify(struct view bytes, const struct owner_list *initial,
                                          const struct digest *perimeter_id,
                                          struct owner_list *ret_list, struct refusal *refusal);
/* Whether a verified list has the known table, or can follow from it. Refusal: OWNERS_OUTDATED. */
WARN_UNUSED enum status owner_list_check_successor(const struct owner_list *list,
                                                   const struct owner_table *known,
                                                   struct refusal *refusal);
/* Whether any table of the chain has this first owner. */
bool owner_list_has_had_first(const struct owner_list *list, const struct digest *key_id);

/* The public key of an administrator, or an empty view. */
struct view owner_list_key(const struct owner_list *list, const struct digest *key_id);
/* The subject's secret, from a verified list. Refusals: NOT_AUTHORIZED, TICKET. */
WARN_UNUSED enum status owner_list_open(const struct owner_list *list,
                                        const struct digest *perimeter_id,
                                        const struct private_key *owner, struct secret *ret_secret,
                                        struct refusal *refusal);

struct owner_step {
    struct digest perimeter_id;
    const struct owner_list *previous;
    struct owner_table table;          /* Its signer and its grants are filled in. */
    struct view keys[OWNER_COUNT_MAX]; /* by the table's order; needed only for administrators */
    struct view secret;
    const struct private_key *signer;
    uint8_t entropy[OWNER_COUNT_MAX][HPKE_ENTROPY_SIZE]; /* fresh */
};
/* STATUS_MALFORMED if the table or a key is not valid; STATUS_TOO_LARGE. */
WARN_UNUSED enum status owner_list_make(const struct owner_step *step, struct bytes *ret_list);

#endif
