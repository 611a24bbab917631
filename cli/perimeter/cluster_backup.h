/* Backups of the coordinator as files: fetching, loading and describing them. */
#ifndef TCCP_CLI_CLUSTER_BACKUP_H
#define TCCP_CLI_CLUSTER_BACKUP_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

#include "lib/perimeter/cluster_backup.h"

/* `cluster backup` */
enum exit_code cluster_backup_fetch(struct cli *cli);

struct loaded_backup {
    struct bytes file;
    struct cluster_backup verified;
};
void loaded_backup_free(struct loaded_backup *backup);
DEFINE_OWN_VALUE(loaded_backup, loaded_backup_free)

/* With a NULL id, any perimeter is accepted. The caller frees `backup` in either case. */
enum exit_code cluster_backup_load(const struct cli *cli, const char *path,
                                   const struct digest *perimeter_id, struct loaded_backup *backup);
/* The same for a fresh backup from the coordinator. */
enum exit_code cluster_backup_download(const struct cli *cli, struct client_session *session,
                                       struct loaded_backup *backup);
/* Sends the file to the member that is to recover from it. */
enum exit_code cluster_backup_upload(struct client_session *session, struct view file);
enum exit_code cluster_backup_show(const struct cli *cli, const char *path,
                                   const struct loaded_backup *backup);

#endif
