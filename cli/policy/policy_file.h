/* Policies in files: a text, or the reference set that it compiles to. */
#ifndef TCCP_CLI_POLICY_FILE_H
#define TCCP_CLI_POLICY_FILE_H

#include "cli/common/cli.h"
#include "cli/common/value.h"
#include "cli/policy/evidence_folder.h"

#include "lib/attest/reference_set.h"
#include "lib/policy/policy.h"

/* Either: a text is compiled. ret_bytes, which may be NULL, are the set's. */
enum exit_code reference_file_open(const struct cli *cli, const char *path,
                                   struct reference_set **ret_set, struct bytes *ret_bytes);

/* The same, and the text: NULL where the file is a compiled set, which has none. */
enum exit_code policy_or_set_open(const struct cli *cli, const char *path,
                                  struct policy **ret_policy, struct reference_set **ret_set);

/* The list of a node's software in the evidence from `path`; NULL if the evidence has none. */
enum exit_code node_software_open(const struct cli *cli, const char *path,
                                  const struct evidence_folder *evidence,
                                  struct policy **ret_software);

/* What the set leaves open, as {"code", "text"} each; and said on standard error. `software`, which
 * may be NULL, is what the set has to allow. */
struct value *reference_set_findings(const struct cli *cli, const struct reference_set *set,
                                     const struct policy *software);

#endif
