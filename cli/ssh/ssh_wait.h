/* Waiting until a guest's sshd answers. */
#ifndef TCCP_CLI_SSH_WAIT_H
#define TCCP_CLI_SSH_WAIT_H

#include "cli/common/cli.h"

/*
 * Until the host that this command line of ssh (ended by NULL) would connect to greets, for as long
 * as --timeout says. Where ssh goes another way than straight there, or would fail by itself, there
 * is no waiting. name: of the VM. After a wait, it also waits until the guest lets users in, which
 * it finds out with the command line `probe`.
 */
enum exit_code ssh_wait(const struct cli *cli, const char *name, const char *const *words,
                        const char *const *probe);

#endif
