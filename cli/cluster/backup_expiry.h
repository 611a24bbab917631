/*
 * `cluster expire-backups`: thins out a directory of coordinator backups and audit exports.
 *
 * Invariant: a file is deleted only if the next newer one that stays has been verified, and
 * supersedes it. Names and times only select the candidates, so a wrong clock loses nothing.
 */
#ifndef TCCP_CLI_BACKUP_EXPIRY_H
#define TCCP_CLI_BACKUP_EXPIRY_H

#include "cli/common/cli.h"

extern const struct option_spec backup_expiry_options[];
enum exit_code backup_expiry_run(struct cli *cli);

#endif
