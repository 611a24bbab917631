/*
 * A key holder's part in backups of the coordinator: the drill, and the release of a share.
 *
 * Invariants:
 * - A share is opened only in a backup whose signature has been verified, and whose seed does not
 *   contradict the key's ledger. The drill reveals only whether it opened.
 * - A share is released only to a member that was appraised under the holder's latest manifest, and
 *   that will seal the seed under that manifest and these key holders.
 * - If the backup or the ledger says that the members are closed, that manifest must have the
 *   backup's policy for members, or one whose images this key has checked in this epoch. The share
 *   is then also locked to the member's TPM.
 */
#ifndef TCCP_CLI_ETE_BACKUP_H
#define TCCP_CLI_ETE_BACKUP_H

#include "cli/perimeter/signing.h"

#include "lib/perimeter/recovery.h"

/* `ete check` */
enum exit_code ete_check(struct cli *cli);

/* For `ete endorse`: checks the file that --backup names, or else reminds the holder of it. */
enum exit_code ete_backup_drill(const struct cli *cli, const struct signing *signing,
                                const struct endorsement *requested);

/* For `ete endorse --from-backup`: signs the backup's own endorsement, with its dates unchanged. */
enum exit_code ete_backup_endorse(const struct cli *cli, const struct signing *signing,
                                  const char *path, const char *out_path, struct value *answer);

struct restore_job {
    const struct signing *signing;
    const struct manifest *manifest;
    struct view request;    /* It has passed recovery_request_check() under that manifest. */
    struct recovery *order; /* Its era is raised if need be, unless --era has set it. */
    const char *out_path;
};

/* For `ete recover`: signs the order, releases the share, and describes the file in `answer`. */
enum exit_code ete_backup_release(const struct cli *cli, const struct restore_job *job,
                                  struct value *answer);

#endif
