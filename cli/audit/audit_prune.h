/*
 * `audit prune`: has the members delete the entries that an export holds.
 *
 * Invariant: nothing is pruned if the coordinator can show an entry in that range that the export
 * lacks. The leader checks that the export is of its own history.
 */
#ifndef TCCP_CLI_AUDIT_PRUNE_H
#define TCCP_CLI_AUDIT_PRUNE_H

#include "cli/common/cli.h"

enum exit_code audit_prune(struct cli *cli);

#endif
