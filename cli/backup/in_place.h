/* `vm backup restore --in-place` and `vm backup cancel-restore`. */
#ifndef TCCP_CLI_IN_PLACE_H
#define TCCP_CLI_IN_PLACE_H

#include "cli/common/cli.h"
#include "cli/common/output.h"
#include "lib/client/backup/backup_restore.h"

/* Verifies, asks, restores and starts. It adds the replaced disks to `object`. */
enum exit_code in_place_restore(const struct cli *cli, const struct backup_chain *chain,
                                const char *scratch, struct value *object);
enum exit_code in_place_cancel_run(struct cli *cli);

#endif
