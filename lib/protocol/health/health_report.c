#include "lib/protocol/health/health_report.h"

#include "lib/base/message.h"

#include "proto/health.pb-c.h"

#include <string.h>

enum { REPORT_SIZE_MAX = 1024, FILE_FORMAT = 1 };

_Static_assert((int)VERDICT_HEALTHY == TCCP__HEALTH_VERDICT__HEALTH_VERDICT_HEALTHY &&
                   (int)VERDICT_UNKNOWN == TCCP__HEALTH_VERDICT__HEALTH_VERDICT_UNKNOWN &&
                   (int)VERDICT_UNHEALTHY == TCCP__HEALTH_VERDICT__HEALTH_VERDICT_UNHEALTHY,
               "verdicts have the same numbers in messages");

/* ---- a report ---- */

enum status health_report_make(const struct health_report *report, const struct scope *scope,
                               const struct signer *tc_sign, struct bytes *ret_bytes)
{
    Tccp__HealthReport message = TCCP__HEALTH_REPORT__INIT;
    OWN(bytes) struct bytes document = {0};

    message.vm = protobuf_data(digest_view(&report->vm));
    message.generation = report->generation;
    message.property = protobuf_string(report->property);
    message.verdict = (Tccp__HealthVerdict)report->verdict;
    message.findings = protobuf_string(report->findings.text);
    message.details = message_optional_digest(&report->details);
    message.measurement = message_optional_digest(&report->measurement);
    message.nonce = message_optional_digest(&report->nonce);
    message.sequence = report->sequence;
    message.time_s = report->time_s;
    message.period_s = report->period_s;
    message.pseudonym = protobuf_data(VIEW_OF_ARRAY(report->pseudonym));
    message.development = report->development;
    message.cpu_percent = report->cpu_percent;
    TRY(protobuf_pack(&message.base, REPORT_SIZE_MAX, &document));
    return signed_message_make(SIGNED_HEALTH_REPORT, scope, bytes_view(&document), tc_sign,
                               ret_bytes);
}

static bool report_parse(struct view document, struct health_report *report)
{
    OWN(message)
    Tccp__HealthReport *message = (Tccp__HealthReport *)protobuf_unpack_strict(
        &tccp__health_report__descriptor, document, REPORT_SIZE_MAX);

    if (!message || !message_digest(message->vm, &report->vm) ||
        !finding_name_is_valid(message->property) || !finding_names_are_valid(message->findings) ||
        (unsigned)message->verdict == VERDICT_NONE || (unsigned)message->verdict >= VERDICT_COUNT ||
        !message_read_optional_digest(message->details, &report->details) ||
        !message_read_optional_digest(message->measurement, &report->measurement) ||
        !message_read_optional_digest(message->nonce, &report->nonce) ||
        !message_copy(message->pseudonym, report->pseudonym, sizeof report->pseudonym)) {
        return false;
    }
    strcpy(report->property, message->property);
    strcpy(report->findings.text, message->findings);
    report->generation = message->generation;
    report->verdict = (enum health_verdict)message->verdict;
    report->sequence = message->sequence;
    report->time_s = message->time_s;
    report->period_s = message->period_s;
    report->cpu_percent = message->cpu_percent;
    report->development = message->development;
    return true;
}

enum status health_report_check(struct view bytes,
                                const struct health_report_expectation *expectation,
                                struct health_report *ret_report, struct refusal *refusal)
{
    OWN(bytes) struct bytes document = {0};
    struct health_report report = {0};

    TRY(signed_message_check(SIGNED_HEALTH_REPORT, bytes, &expectation->scope, expectation->tc_sign,
                             &document, refusal));
    if (!report_parse(bytes_view(&document), &report)) {
        return refuse(refusal, REFUSAL_MALFORMED, "health report");
    }
    if (expectation->vm && !digest_equal(&report.vm, expectation->vm)) {
        return refuse(refusal, REFUSAL_PROOF, "the report is about another VM");
    }
    if (expectation->nonce && !digest_equal(&report.nonce, expectation->nonce)) {
        return refuse(refusal, REFUSAL_PROOF, "the report answers another request");
    }
    if (expectation->property && strcmp(report.property, expectation->property) != 0) {
        return refuse(refusal, REFUSAL_PROOF, "the report is about %s", report.property);
    }
    *ret_report = report;
    return STATUS_OK;
}

enum status health_report_details(const struct health_report *report, struct view details,
                                  struct health_details *ret_details, struct refusal *refusal)
{
    const struct digest digest = details.size > 0 ? sha256(details) : (struct digest){{0}};

    if (!digest_equal(&digest, &report->details)) {
        return refuse(refusal, REFUSAL_PROOF, "the details are not those of the report");
    }
    ret_details->count = ret_details->left_out = 0;
    return details.size > 0 ? health_details_parse(details, ret_details, refusal) : STATUS_OK;
}

/* ---- the file ---- */

void health_file_free(struct health_file *file)
{
    bytes_free(&file->bundle);
    for (unsigned i = 0; i < HEALTH_FILE_ITEM_COUNT_MAX; i++) {
        bytes_free(&file->items[i].report);
        bytes_free(&file->items[i].details);
    }
}

enum status health_file_build(const struct health_file *file, struct bytes *ret_bytes)
{
    Tccp__HealthFile message = TCCP__HEALTH_FILE__INIT;
    Tccp__HealthFileItem items[HEALTH_FILE_ITEM_COUNT_MAX], *pointers[HEALTH_FILE_ITEM_COUNT_MAX];

    for (unsigned i = 0; i < file->count; i++) {
        tccp__health_file_item__init(&items[i]);
        items[i].report = protobuf_data(bytes_view(&file->items[i].report));
        items[i].details = protobuf_data(bytes_view(&file->items[i].details));
        pointers[i] = &items[i];
    }
    message.format = FILE_FORMAT;
    message.bundle = protobuf_data(bytes_view(&file->bundle));
    message.kept_at_s = file->kept_at_s;
    message.items = pointers;
    message.n_items = file->count;
    return protobuf_pack(&message.base, HEALTH_FILE_SIZE_MAX, ret_bytes);
}

enum status health_file_parse(struct view bytes, struct health_file *ret_file,
                              struct refusal *refusal)
{
    OWN(message)
    Tccp__HealthFile *message = (Tccp__HealthFile *)protobuf_unpack_strict(
        &tccp__health_file__descriptor, bytes, HEALTH_FILE_SIZE_MAX);

    if (!message || message->format != FILE_FORMAT || message->n_items == 0 ||
        message->n_items > HEALTH_FILE_ITEM_COUNT_MAX) {
        return refuse(refusal, REFUSAL_MALFORMED, "it is not a file of health reports");
    }
    *ret_file = (struct health_file){.bundle = protobuf_take(&message->bundle),
                                     .kept_at_s = message->kept_at_s,
                                     .count = (unsigned)message->n_items};
    for (size_t i = 0; i < message->n_items; i++) {
        ret_file->items[i].report = protobuf_take(&message->items[i]->report);
        ret_file->items[i].details = protobuf_take(&message->items[i]->details);
    }
    return STATUS_OK;
}
