/*
 * What the coordinator of a lost epoch has signed and left on the nodes.
 *
 * Invariants:
 * - Only the key that the last recovery order names counts. Its seed may leak later, so
 *   tcd/core/cluster/lost_history.h keeps its facts away from the VMs of later epochs.
 * - The order is verified here, because a state that was handed over may be forged.
 * - Closed members accept no key that an ordinary member has had.
 */
#ifndef TCCP_TCD_LOST_SIGNER_H
#define TCCP_TCD_LOST_SIGNER_H

#include "lib/protocol/wire/signed_message.h"
#include "tcd/state/consensus.h"

/* Like document_signature_check(), with the key and the scope of the last lost epoch. */
bool lost_signer_has_signed(const struct consensus *consensus, enum signed_kind kind,
                            struct view document, struct view signature);

/* The id of the key that vouches for the history that a recovery has lost, or zeroes if there is
 * none. `order` is the verified order of a recovery that is under way, or NULL for the last one. */
struct recovery;
struct digest lost_signer_of_history(const struct consensus *consensus,
                                     const struct recovery *order);

#endif
