/* `audit import`: gives the entries of an export back to the leader. */
#ifndef TCCP_CLI_AUDIT_IMPORT_H
#define TCCP_CLI_AUDIT_IMPORT_H

#include "cli/common/cli.h"

enum exit_code audit_import(struct cli *cli);

#endif
