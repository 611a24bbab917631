/* Fetches a customer's health reports and verifies them, as `tccpctl vm health` does. */
#ifndef TCCP_CLI_WEB_REPORTS_H
#define TCCP_CLI_WEB_REPORTS_H

#include "cli/common/connect.h"
#include "cli/web/snapshot.h"

/* Covers the WEB_VERIFIED_VM_COUNT_MAX VMs with the worst verdicts, and needs cli->client.failure.
 * The caller frees *ret_reports, also after a failure. */
enum exit_code web_reports_ask(const struct cli *cli, struct client_session *session,
                               const Tccp__VmsReply *vms, struct web_report **ret_reports,
                               size_t *ret_count);

#endif
