/* The coordinator's side of migration_report.h. */
#include "lib/protocol/migration/migration_report.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/second_disk_message.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>

static bool report_parse(struct view document, struct migration_report *report)
{
    OWN(message)
    Tccp__MigrationReport *message = (Tccp__MigrationReport *)protobuf_unpack_strict(
        &tccp__migration_report__descriptor, document, MIGRATION_REPORT_SIZE_MAX);

    if (!message ||
        (message->side != TCCP__MIGRATION_SIDE__MIGRATION_SIDE_SOURCE &&
         message->side != TCCP__MIGRATION_SIDE__MIGRATION_SIDE_DESTINATION) ||
        !message_digest(message->vm, &report->vm) ||
        !message_digest(message->session, &report->session) || digest_is_zero(&report->session) ||
        !message_digest(message->configuration, &report->configuration)) {
        return false;
    }
    report->side = message->side == TCCP__MIGRATION_SIDE__MIGRATION_SIDE_SOURCE ? SIDE_SOURCE
                                                                                : SIDE_DESTINATION;
    report->migration = message->migration;
    report->generation = message->generation;
    report->disk = (struct disk_state){0};
    if (!second_disk_states_of_message(message->second_disks, message->n_second_disks,
                                       &report->second_disks)) {
        return false;
    }
    for (unsigned i = 0; i < report->second_disks.count; i++) {
        if (!message->disk || !report->second_disks.at[i].state.closed) {
            return false;
        }
    }
    return !message->disk || (disk_state_of_message(message->disk, &report->disk) &&
                              report->disk.closed && report->side == SIDE_SOURCE);
}

enum status migration_report_check(struct view bytes,
                                   const struct migration_report_expectation *expectation,
                                   struct migration_report *ret_report, struct refusal *refusal)
{
    OWN(bytes) struct bytes document = {0};
    struct migration_report report;

    TRY(signed_message_check(SIGNED_MIGRATION_REPORT, bytes, &expectation->scope,
                             expectation->tk_sign, &document, refusal));
    if (!report_parse(bytes_view(&document), &report)) {
        return refuse(refusal, REFUSAL_MALFORMED, "migration report");
    }
    if (report.side != expectation->side || report.migration != expectation->migration ||
        !digest_equal(&report.vm, &expectation->vm)) {
        return refuse(refusal, REFUSAL_ORDER, "the report is about another migration or side");
    }
    if (report.generation != expectation->generation) {
        return refuse(refusal, REFUSAL_GENERATION, "migration report of %" PRIu64 ", now %" PRIu64,
                      report.generation, expectation->generation);
    }
    *ret_report = report;
    return STATUS_OK;
}

enum status migration_report_peek(struct view bytes, uint64_t *ret_migration,
                                  struct refusal *refusal)
{
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    struct migration_report report;

    TRY(signed_message_parse(SIGNED_MIGRATION_REPORT, bytes, &message, refusal));
    if (!report_parse(bytes_view(&message.document), &report)) {
        return refuse(refusal, REFUSAL_MALFORMED, "migration report");
    }
    *ret_migration = report.migration;
    return STATUS_OK;
}

enum status migration_decision_make(const struct migration_decision *decision,
                                    const struct scope *scope, const struct signer *tc_sign,
                                    struct bytes *ret_bytes)
{
    Tccp__MigrationDecision message = TCCP__MIGRATION_DECISION__INIT;
    OWN(bytes) struct bytes document = {0};

    if (decision->verdict == MIGRATION_IS_DONE && digest_is_zero(&decision->session)) {
        return STATUS_MALFORMED;
    }
    message.verdict = decision->verdict == MIGRATION_IS_DONE
                          ? TCCP__MIGRATION_VERDICT__MIGRATION_VERDICT_DONE
                          : TCCP__MIGRATION_VERDICT__MIGRATION_VERDICT_ABORTED;
    message.migration = decision->migration;
    message.vm = protobuf_data(digest_view(&decision->vm));
    message.owner_registration = decision->owner_registration;
    message.generation = decision->generation;
    message.session = message_optional_digest(&decision->session);
    TRY(protobuf_pack(&message.base, MIGRATION_DECISION_SIZE_MAX, &document));
    return signed_message_make(SIGNED_MIGRATION_DECISION, scope, bytes_view(&document), tc_sign,
                               ret_bytes);
}
