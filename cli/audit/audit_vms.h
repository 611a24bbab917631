/* Finds VMs for the audit commands, including deleted ones that only the log still knows. */
#ifndef TCCP_CLI_AUDIT_VMS_H
#define TCCP_CLI_AUDIT_VMS_H

#include "cli/common/connect.h"

#include "lib/client/audit/audit_client.h"

/* It starts as zeroes. */
struct audit_vms {
    size_t count;
    struct audit_vm *items;
};
void audit_vms_free(struct audit_vms *vms);
DEFINE_OWN_VALUE(audit_vms, audit_vms_free)

/* All VMs that the caller owns or has owned. */
enum exit_code audit_vms_list(const struct cli *cli, struct client_session *session,
                              struct audit_vms *vms);
/* The VM that a name or id means. A VM in the registry goes before purged ones. */
enum exit_code audit_vm_find(const struct cli *cli, struct client_session *session,
                             const char *word, struct audit_vm *ret_vm);

#endif
