/* What `vm owner` shares with the other commands that change owners. */
#ifndef TCCP_CLI_VM_OWNERS_H
#define TCCP_CLI_VM_OWNERS_H

#include "cli/common/vm_command.h"

#include "lib/client/disk/owner_change.h"

/* The VMs and disks whose owners a command has changed. */
struct owner_report {
    const struct cli *cli;
    struct value *changed;
    struct value *exposed; /* the VMs among them that have lost an administrator */
    bool has_lost_admin;
};
void owner_report_free(struct owner_report *report);
DEFINE_OWN_VALUE(owner_report, owner_report_free)

/* A job that notes each change in the report, which starts with only its `cli`. */
struct owner_job owner_report_job(struct owner_report *report, struct client_session *session);
/* Says what a former administrator can still do, if there is one. It is due after a failure too. */
void owner_report_warn(const struct owner_report *report);
/* Prints the report, which JSON and YAML show under the keys `changed` and `objects`. */
/* Offers a rekey of each VM that has lost an administrator. `session` is as for vm_rekey_offer().
 */
enum exit_code owner_report_offer(const struct owner_report *report,
                                  struct client_session *session);
enum exit_code owner_report_show(struct owner_report *report);

#endif
