/* Fetches a customer's health reports and verifies them, as `tccpctl vm health` does. */
#ifndef TCCP_WEB_REPORTS_H
#define TCCP_WEB_REPORTS_H

#include "web/snapshot.h"

#include "lib/client/session/session.h"

/* Covers the WEB_VERIFIED_VM_COUNT_MAX VMs with the worst verdicts, and needs a context that
 * captures failures. The caller frees *ret_reports, also after a failure. */
enum exit_code web_reports_ask(struct client_session *session, const Tccp__VmsReply *vms,
                               struct web_report **ret_reports, size_t *ret_count);

#endif
