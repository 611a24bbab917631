/*
 * The key `owner` of a `vm apply` file, which lists all owners of the VM except the first.
 *
 * Invariant: without --readmit, a file raises the role of no key that has lost a role on its VM, on
 * a deleted VM of the same name, or on a disk that it attaches. --yes makes no difference.
 */
#ifndef TCCP_CLI_APPLY_OWNERS_H
#define TCCP_CLI_APPLY_OWNERS_H

#include "cli/apply/apply_survey.h"
#include "cli/common/value.h"

/* Finds out whether the VM, or one of its attached disks that the caller administers, has other
 * owners than the file says, and whether the VM has a predecessor. The survey must have its disks.
 * It reports a file that is outdated, or that would take the caller's own rights away. */
enum exit_code apply_owners_compare(const struct cli *cli, struct client_session *session,
                                    struct apply_survey *survey);
/* Names each key whose role would change, adds it to the list, and asks on a terminal. */
enum exit_code apply_owners_announce(const struct cli *cli, struct client_session *session,
                                     const struct apply_survey *survey, struct value *list);
enum exit_code apply_owners_set(const struct cli *cli, struct client_session *session,
                                const struct vm_file *file, const struct owned_vm *vm);

#endif
