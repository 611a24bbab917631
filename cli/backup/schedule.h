/* `vm backup schedule` (docs/guide/scheduled-backups.md). */
#ifndef TCCP_CLI_BACKUP_SCHEDULE_H
#define TCCP_CLI_BACKUP_SCHEDULE_H

#include "cli/common/vm_command.h"
#include "lib/client/backup/backup_schedule.h"

extern const struct option_spec schedule_options[];

/* The URL is NULL if the option `name` is not given. */
enum exit_code bucket_read(const struct cli *cli, const char *name,
                           struct bucket_options *ret_bucket);
/* Reads schedule_options. The change may point to `bucket`. */
enum exit_code schedule_change_read(const struct cli *cli, struct bucket_options *bucket,
                                    struct schedule_change *change);
/* Says why the backup is kept. The record may be NULL. */
void schedule_set_reasons(struct value *object, const Tccp__VmBackupEntry *record);
enum exit_code schedule_show(const struct cli *cli, struct client_session *session,
                             const struct owned_vm *vm, const Tccp__VmBackups *status);

#endif
