#include "web/reports.h"

#include "lib/base/text.h"
#include "lib/client/health/vm_health.h"

#include <stdio.h>
#include <stdlib.h>

static bool is_stale(const Tccp__VmHealth *health, const char *property)
{
    const Tccp__PropertyStatus *status = health_status_of(health, property);

    return !status || status->stale || status->before_start;
}

/* Appends at most HEALTH_FILE_ITEM_COUNT_MAX reports, and none if one of them does not verify. */
static enum exit_code vm_verify(struct client_session *session, const Tccp__VmStatus *vm,
                                struct web_report *reports, size_t *count)
{
    OWN(verified_health) struct verified_health health = {0};
    struct vm_subject subject;

    CLIENT_TRY(vm_subject_of(session_context(session), "get the VM's health", vm, &subject));
    CLIENT_TRY(client_health_get(session, hex_digest(&subject.vm).text, &health));
    for (unsigned i = 0; i < health.reports.file.count; i++) {
        reports[(*count)++] = (struct web_report){
            .vm = vm,
            .content = health.reports.reports[i],
            .is_stale = is_stale(health.response->vm_health, health.reports.reports[i].property),
        };
    }
    return EXIT_DONE;
}

enum exit_code web_reports_ask(struct client_session *session, const Tccp__VmsReply *vms,
                               struct web_report **ret_reports, size_t *ret_count)
{
    size_t left = WEB_VERIFIED_VM_COUNT_MAX;
    struct web_report *reports = calloc(left * HEALTH_FILE_ITEM_COUNT_MAX, sizeof *reports);

    *ret_reports = reports;
    *ret_count = 0;
    if (!reports) {
        return client_fail_status(session_context(session), "verify the health reports",
                                  STATUS_NO_MEMORY);
    }
    for (enum health_verdict verdict = VERDICT_UNHEALTHY; verdict > VERDICT_NONE; verdict--) {
        for (size_t i = 0; i < vms->n_vms && left > 0; i++) {
            enum exit_code result;

            if (wire_verdict_of(vms->vms[i]->health) != verdict) {
                continue;
            }
            left--;
            result = vm_verify(session, vms->vms[i], reports, ret_count);
            if (result == EXIT_TIMED_OUT || result == EXIT_NOT_READY) {
                return result;
            }
            if (result != EXIT_DONE) {
                struct web_report *report = &reports[(*ret_count)++];

                report->vm = vms->vms[i];
                (void)snprintf(report->failure, sizeof report->failure, "%.*s",
                               (int)sizeof report->failure - 1,
                               session_context(session)->failure->text);
            }
        }
    }
    return EXIT_DONE;
}
