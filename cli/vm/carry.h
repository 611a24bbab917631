/*
 * --carry: which extras (lib/client/backup/vm_extras.h) a VM from a backup gets. Invariants:
 *
 * - While the backup's VM exists and the caller administers it, its present extras count.
 * - The owners that a backup records may be outdated, and are added only if --carry names them.
 * - Whatever is left behind is reported, even with --quiet.
 */
#ifndef TCCP_CLI_CARRY_H
#define TCCP_CLI_CARRY_H

#include "cli/common/cli.h"

#include "lib/client/backup/vm_extras.h"
#include "lib/client/launch/launch_job.h"

/* It holds what the new VM's specification points into. */
struct carry {
    bool is_import, is_copy; /* Neither is set for a restore. */
    struct owned_vm source;
    struct backup_destination bucket;
    struct bytes stored;
    struct phrase words; /* of the rows that were chosen, as --carry takes them */
};
void carry_free(struct carry *carry);
DEFINE_OWN_VALUE(carry, carry_free)

/* Reads --carry as a bit for each row of vm_fields[]. */
enum exit_code carry_option_read(const struct cli *cli, uint32_t *ret_rows);
/* Adds the chosen extras to the specification of a prepared launch. *carry starts with only its
 * flags, and must be freed in either case. */
enum exit_code carry_choose(const struct cli *cli, struct client_session *session,
                            struct carry *carry, struct launch_job *launch);

#endif
