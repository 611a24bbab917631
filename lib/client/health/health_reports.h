/* Reports on a VM's health as an owner has them: verified, kept in a file, shown. */
#ifndef TCCP_CLIENT_HEALTH_REPORTS_H
#define TCCP_CLIENT_HEALTH_REPORTS_H

#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/health/health_report.h"

/* All zeroes: none. */
struct health_reports {
    struct health_file file; /* as they were signed */
    struct health_report reports[HEALTH_FILE_ITEM_COUNT_MAX];
    struct health_details details[HEALTH_FILE_ITEM_COUNT_MAX];
};
void health_reports_free(struct health_reports *reports);
DEFINE_OWN_VALUE(health_reports, health_reports_free)

/* These two report what does not hold. nonce: that each report has to have; NULL: any. */

/* Those of the coordinator's answer, with their details opened. */
enum exit_code health_reports_take(struct client_session *session, const struct owned_vm *owned,
                                   const Tccp__VmHealth *answer, const struct digest *nonce,
                                   struct health_reports *reports);
/* Those of a file, by the pinned perimeter id alone. */
enum exit_code health_reports_load(const struct client_context *client, const char *path,
                                   const struct digest *perimeter_id, const struct digest *nonce,
                                   struct health_reports *reports);

enum exit_code health_reports_store(const struct client_context *client, const char *path,
                                    const struct health_reports *reports);

/* Of the property; the count where there is none. */
unsigned health_reports_find(const struct health_reports *reports, const char *property);

/* NULL if the answer is NULL, or lacks the property. */
const Tccp__PropertyStatus *health_status_of(const Tccp__VmHealth *answer, const char *property);
/* The worst one. answer: may be NULL; reports from before the VM's last start do not count. */
enum health_verdict health_verdict_in(const struct health_reports *reports,
                                      const Tccp__VmHealth *answer);

/* Is any verdict since the VM's last start too old to describe it now? */
bool health_has_stale(const Tccp__VmHealth *answer);

#endif
