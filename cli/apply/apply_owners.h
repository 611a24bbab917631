/* The key `owner` of a `vm apply` file, which lists all owners of the VM except the first. */
#ifndef TCCP_CLI_APPLY_OWNERS_H
#define TCCP_CLI_APPLY_OWNERS_H

#include "cli/apply/vm_file.h"

#include "lib/client/vm/vm_owner.h"

/* Whether the VM, or one of its attached disks that the caller administers, has other owners than
 * the file says. It reports a file that would take the caller's own rights away. */
enum exit_code apply_owners_compare(const struct cli *cli, const struct client_session *session,
                                    const struct vm_file *file, const struct owned_vm *vm,
                                    bool *ret_differs);
enum exit_code apply_owners_set(const struct cli *cli, struct client_session *session,
                                const struct vm_file *file, const struct owned_vm *vm);

#endif
