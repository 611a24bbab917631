/*
 * A site's exchange with its key holders. state/pending is the approval as it was issued, and the
 * file `approval` is the copy that travels.
 *
 * Invariant: no manifest version is issued twice, because a key signs only one text under each.
 */
#ifndef TCCP_CLI_SITE_APPROVAL_H
#define TCCP_CLI_SITE_APPROVAL_H

#include "cli/site/site_strict.h"

/* Where site_approval_await() leaves the signed document. The statements lie beside it. */
#define SITE_SIGNED "state/signed"

/* *ret_approval stays NULL if none is pending. */
enum exit_code site_approval_pending(const struct site *site, Tccp__Approval **ret_approval);
void site_approval_discard(void);

enum strict_mode site_approval_proposal(const Tccp__Approval *approval);

/* The version for the next manifest. */
uint64_t site_approval_next_version(const struct manifest *in_force);
/* These replace the pending approval. Within an epoch that has begun, they add its statements
 * on closed members and on strict mode. `in_force` is NULL before the founding. */
enum exit_code site_approval_ask_manifest(const struct site *site, const struct site_policy *policy,
                                          const struct manifest *manifest,
                                          const struct manifest *in_force,
                                          enum strict_mode proposal);
/* `requests` are paths. Those after the first are confirmations. `backup` may be NULL. */
enum exit_code site_approval_ask_endorsement(const struct site *site,
                                             const struct site_policy *policy,
                                             const struct site_step *requests, const char *backup,
                                             bool is_renewal, enum strict_mode proposal);
enum exit_code site_approval_ask_recovery(const struct site *site, const char *request);

/* Replaces a part of SITE_BUNDLE with SITE_SIGNED, for a coordinator that cannot apply it. */
enum exit_code site_approval_bundle(const struct site *site, bool is_manifest);

/* Waits, in the sense of site_wait(), until the approval is back with enough signatures. */
enum exit_code site_approval_await(struct site *site, size_t threshold);

#endif
