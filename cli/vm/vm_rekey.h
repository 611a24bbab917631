/* `vm rekey` (docs/guide/teams.md). */
#ifndef TCCP_CLI_VM_REKEY_H
#define TCCP_CLI_VM_REKEY_H

#include "cli/common/connect.h"

/* Asks on a terminal whether to rekey this VM now, and otherwise prints the command. `session` is
 * NULL if the caller cannot do it with the present identity. */
enum exit_code vm_rekey_offer(const struct cli *cli, struct client_session *session,
                              const char *name, const char *id);

#endif
