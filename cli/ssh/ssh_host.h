/* How ssh reaches one VM, and the settings under which it accepts no host key but that VM's. */
#ifndef TCCP_CLI_SSH_HOST_H
#define TCCP_CLI_SSH_HOST_H

#include "cli/common/vm_command.h"

#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/vm/boot_data.h"

enum { SSH_SETTING_COUNT = 10 };

/* Nothing in it is free text: it may go into a configuration file or an inventory as it is. */
struct ssh_host {
    char address[HOST_NAME_LENGTH_MAX + 1];
    bool is_by_name; /* the coordinator gave it no address, so `address` is its host name */
    struct ssh_setting {
        const char *keyword;
        char value[160];
    } settings[SSH_SETTING_COUNT];
};

/* Of a VM that has a NIC. The options --ipv4 and --ipv6 choose among its addresses. */
WARN_UNUSED enum status ssh_host_of(const struct cli *cli, const struct owned_vm *owned,
                                    struct ssh_host *ret_host);

#endif
