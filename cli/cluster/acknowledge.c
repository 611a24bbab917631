/* `cluster acknowledge`: a user has checked what a recovery may have forgotten. */
#include "cli/cluster/cluster_commands.h"
#include "cli/common/connect.h"

enum exit_code cluster_acknowledge(struct cli *cli)
{
    return change_once(cli, "acknowledge the recovery", ADMIN_EMPTY(recovery_acknowledge));
}
