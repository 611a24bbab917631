/* What a manifest's policies leave open: for who is going to sign it. */
#ifndef TCCP_CLI_POLICY_REVIEW_H
#define TCCP_CLI_POLICY_REVIEW_H

#include "cli/common/cli.h"
#include "cli/common/value.h"

#include "lib/perimeter/manifest.h"

/*
 * Adds a sentence where the policy enforces no set for good although it has, or had, one enforced:
 * who is affected, from when on, and what mends it. `before`: the manifest before, or NULL; `path`:
 * the manifest's text. False: all that it enforced has ended, and its nodes are refused at once.
 */
bool policy_end_review(const struct manifest *manifest, const struct manifest_policy *policy,
                       const struct manifest *before, const char *path, struct value *warnings);

/* Says them on standard error. */
void warnings_note(const struct cli *cli, const struct value *warnings);

/*
 * Adds a sentence to the list for each thing. Reference sets are looked at themselves, in the files
 * that --with names (compiled, or the texts of policies) and in `kept`; any other is said to be
 * unseen. A file that cannot be read is reported. `before` may be NULL.
 */
enum exit_code policies_review(const struct cli *cli, const struct manifest *manifest,
                               const struct manifest *before, const ProtobufCBinaryData *kept,
                               size_t kept_count, struct value *warnings);

#endif
