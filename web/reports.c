#include "web/reports.h"

#include "lib/base/text.h"
#include "lib/client/vm/health_reports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is_stale(const Tccp__VmHealth *health, const char *property)
{
    for (size_t i = 0; i < health->n_properties; i++) {
        if (strcmp(health->properties[i]->property, property) == 0) {
            return health->properties[i]->stale || health->properties[i]->before_start;
        }
    }
    return true;
}

/* Appends at most HEALTH_FILE_ITEM_COUNT_MAX reports, and none if one of them does not verify. */
static enum exit_code vm_verify(struct client_session *session, const Tccp__VmStatus *vm,
                                struct web_report *reports, size_t *count)
{
    OWN(health_reports) struct health_reports verified = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    Tccp__VmHealthGet get = TCCP__VM_HEALTH_GET__INIT;
    struct vm_subject subject;

    CLIENT_TRY(vm_subject_of(session_context(session), "get the VM's health", vm, &subject));
    CLIENT_TRY(vm_owner_open(session, hex_digest(&subject.vm).text, &owned));
    get.vm = vm->vm;
    CLIENT_TRY(session_ask(session, SESSION_READ, "get the VM's health",
                           ADMIN_REQUEST(vm_health_get, &get), &response));
    CLIENT_TRY(health_reports_take(session, &owned, response->vm_health, NULL, &verified));
    for (unsigned i = 0; i < verified.file.count; i++) {
        reports[(*count)++] = (struct web_report){
            .vm = vm,
            .content = verified.reports[i],
            .is_stale = is_stale(response->vm_health, verified.reports[i].property),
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
