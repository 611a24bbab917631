#include "lib/client/health/health_reports.h"

#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"

#include "proto/health.pb-c.h"

#include <stdio.h>

static const char trust[] = "trust the report on the VM's health";

void health_reports_free(struct health_reports *reports)
{
    health_file_free(&reports->file);
}

unsigned health_reports_find(const struct health_reports *reports, const char *property)
{
    unsigned index = 0;

    while (index < reports->file.count && strcmp(reports->reports[index].property, property) != 0) {
        index++;
    }
    return index;
}

static enum status check_one(struct health_reports *reports, unsigned index,
                             const struct bundle *bundle,
                             struct health_report_expectation expectation, struct refusal *refusal)
{
    const struct health_file_item *item = &reports->file.items[index];
    OWN(public_key) struct public_key *tc_sign = NULL;

    TRY(public_key_parse(perimeter_key_view(&bundle->endorsement.tc_sign), &tc_sign));
    expectation.scope = bundle_scope(bundle);
    expectation.tc_sign = tc_sign;
    TRY(health_report_check(bytes_view(&item->report), &expectation, &reports->reports[index],
                            refusal));
    if (health_reports_find(reports, reports->reports[index].property) != index) {
        return refuse(refusal, REFUSAL_PROOF, "two reports are about one property");
    }
    return STATUS_OK;
}

static enum status check_details(struct health_reports *reports, unsigned index,
                                 struct refusal *refusal)
{
    return health_report_details(&reports->reports[index],
                                 bytes_view(&reports->file.items[index].details),
                                 &reports->details[index], refusal);
}

/* Whatever does not hold, and be it that it is no report: it is not trusted. */
static enum exit_code distrust(const struct client_context *client, const char *what,
                               enum status status, const struct refusal *refusal)
{
    (void)client_fail_either(client, what, status, refusal);
    return EXIT_UNTRUSTED;
}

static enum exit_code reports_accept(const struct client_context *client,
                                     const struct health_reports *reports)
{
    if (reports->reports[0].development) {
        client_warn(client, "development-perimeter",
                    "this is a DEVELOPMENT perimeter, which is for tests and protects nothing");
    }
    return EXIT_DONE;
}

/* --- from the coordinator --- */

static enum status take_one(const struct owned_vm *owned, const Tccp__PropertyStatus *status,
                            const struct bundle *bundle, const struct digest *nonce,
                            struct health_reports *reports, struct refusal *refusal)
{
    const unsigned index = reports->file.count;
    struct health_file_item *item = &reports->file.items[index];

    if (index == HEALTH_FILE_ITEM_COUNT_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "more than %u reports", index);
    }
    reports->file.count++;
    TRY(bytes_copy(protobuf_view(status->report), &item->report));
    TRY(check_one(reports, index, bundle,
                  (struct health_report_expectation){
                      .vm = &owned->id, .nonce = nonce, .property = status->property},
                  refusal));
    if (status->details.len > 0 &&
        vm_box_open(owned->secret.key, BOX_HEALTH, &owned->id, protobuf_view(status->details),
                    &item->details) != STATUS_OK) {
        return refuse(refusal, REFUSAL_PROOF, "its details were not sealed with this VM's key");
    }
    return check_details(reports, index, refusal);
}

enum exit_code health_reports_take(struct client_session *session, const struct owned_vm *owned,
                                   const Tccp__VmHealth *answer, const struct digest *nonce,
                                   struct health_reports *reports)
{
    OWN(bundle) struct bundle *bundle = NULL;
    struct refusal refusal = {0};

    CLIENT_TRY(bundle_ask(session, &reports->file.bundle));
    CLIENT_TRY(session_verify_bundle(session, trust, bytes_view(&reports->file.bundle), &bundle));
    reports->file.kept_at_s = now_s();
    for (size_t i = 0; i < answer->n_properties; i++) {
        const enum status status =
            answer->properties[i]->report.len == 0
                ? STATUS_OK
                : take_one(owned, answer->properties[i], bundle, nonce, reports, &refusal);

        if (status != STATUS_OK) {
            return distrust(session_context(session), trust, status, &refusal);
        }
    }
    return reports_accept(session_context(session), reports);
}

/* --- files --- */

/* Dates are those of then: a report does not get worse when an endorsement runs out. */
static enum status check_file(struct view bytes, const struct digest *perimeter_id,
                              const struct digest *nonce, struct health_reports *reports,
                              struct refusal *refusal)
{
    OWN(bundle) struct bundle *bundle = NULL;

    TRY(health_file_parse(bytes, &reports->file, refusal));
    TRY(bundle_check(bytes_view(&reports->file.bundle),
                     &(struct bundle_expectation){.perimeter_id = *perimeter_id,
                                                  .now_s = reports->file.kept_at_s},
                     &bundle, refusal));
    for (unsigned i = 0; i < reports->file.count; i++) {
        const struct health_report_expectation expectation = {
            .vm = i > 0 ? &reports->reports[0].vm : NULL, .nonce = nonce};

        TRY(check_one(reports, i, bundle, expectation, refusal));
        TRY(check_details(reports, i, refusal));
    }
    return STATUS_OK;
}

enum exit_code health_reports_load(const struct client_context *client, const char *path,
                                   const struct digest *perimeter_id, const struct digest *nonce,
                                   struct health_reports *reports)
{
    OWN(bytes) struct bytes bytes = {0};
    struct refusal refusal = {0};
    char what[256];
    enum status status;

    CLIENT_TRY(file_load(client, path, HEALTH_FILE_SIZE_MAX, &bytes));
    (void)snprintf(what, sizeof what, "trust %s", path);
    status = check_file(bytes_view(&bytes), perimeter_id, nonce, reports, &refusal);
    return status == STATUS_OK ? reports_accept(client, reports)
                               : distrust(client, what, status, &refusal);
}

enum exit_code health_reports_store(const struct client_context *client, const char *path,
                                    const struct health_reports *reports)
{
    OWN(bytes) struct bytes bytes = {0};
    const enum status status = health_file_build(&reports->file, &bytes);

    return status == STATUS_OK ? file_store_message(client, path, &tccp__health_file__descriptor,
                                                    bytes_view(&bytes))
                               : client_fail_status(client, "save the reports", status);
}

const Tccp__PropertyStatus *health_status_of(const Tccp__VmHealth *answer, const char *property)
{
    for (size_t i = 0; answer && i < answer->n_properties; i++) {
        if (strcmp(answer->properties[i]->property, property) == 0) {
            return answer->properties[i];
        }
    }
    return NULL;
}

enum health_verdict health_verdict_in(const struct health_reports *reports,
                                      const Tccp__VmHealth *answer)
{
    enum health_verdict worst = VERDICT_NONE;

    for (unsigned i = 0; i < reports->file.count; i++) {
        const struct health_report *report = &reports->reports[i];
        const Tccp__PropertyStatus *status = health_status_of(answer, report->property);

        if (report->verdict > worst && !(status && status->before_start)) {
            worst = report->verdict;
        }
    }
    return worst;
}

bool health_has_stale(const Tccp__VmHealth *answer)
{
    for (size_t i = 0; i < answer->n_properties; i++) {
        if (answer->properties[i]->stale && !answer->properties[i]->before_start) {
            return true;
        }
    }
    return false;
}
