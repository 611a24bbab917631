/*
 * How a key holder makes sure that a signed manifest takes effect in a closed epoch (ADR 179).
 *
 * Invariants:
 * - A key extends the endorsement only of a coordinator that has applied the latest manifest and
 *   succession that the holder knows. --allow-behind makes an exception for one day.
 * - In strict mode, the same holds for what strict_rules.h calls pending.
 * - Only the seed's signature or a founder's quote shows what has been applied. A request with
 *   neither counts as being at the first version, so an older form gains the operator nothing.
 * - Each holder checks the end of the endorsement, because the operator may have drafted the file.
 */
#ifndef TCCP_CLI_WITHDRAWAL_REVIEW_H
#define TCCP_CLI_WITHDRAWAL_REVIEW_H

#include "cli/perimeter/strict_review.h"

/*
 * For `ete endorse`, after strict_review_run(). `endorsed_until_s` is the verified end of the last
 * endorsement, or 0. The new `endorsement` is shortened where necessary, or refused if it comes
 * from a file that other holders may have signed.
 */
enum exit_code withdrawal_review(struct closed_review *review, const struct strict_review *strict,
                                 uint64_t endorsed_until_s, bool is_from_file,
                                 struct endorsement *endorsement);

#endif
