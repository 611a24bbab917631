#include "lib/protocol/migration/migration_report.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/second_disk_message.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>

/* ---- the nodes' reports ---- */

enum status migration_report_make(const struct migration_report *report, const struct scope *scope,
                                  const struct signer *tk_sign, struct bytes *ret_bytes)
{
    Tccp__MigrationReport message = TCCP__MIGRATION_REPORT__INIT;
    Tccp__DiskState disk;
    struct second_disk_states_message second_disks;
    OWN(bytes) struct bytes document = {0};

    ASSERT(report->side < SIDE_COUNT);
    message.side = report->side == SIDE_SOURCE ? TCCP__MIGRATION_SIDE__MIGRATION_SIDE_SOURCE
                                               : TCCP__MIGRATION_SIDE__MIGRATION_SIDE_DESTINATION;
    message.migration = report->migration;
    message.vm = protobuf_data(digest_view(&report->vm));
    message.generation = report->generation;
    message.session = protobuf_data(digest_view(&report->session));
    message.configuration = protobuf_data(digest_view(&report->configuration));
    if (report->disk.closed) {
        message.disk = disk_state_to_message(&report->disk, &disk);
    }
    message.second_disks = second_disk_states_to_message(&report->second_disks, &second_disks);
    message.n_second_disks = report->second_disks.count;
    TRY(protobuf_pack(&message.base, MIGRATION_REPORT_SIZE_MAX, &document));
    return signed_message_make(SIGNED_MIGRATION_REPORT, scope, bytes_view(&document), tk_sign,
                               ret_bytes);
}

/* ---- the coordinator's decision ---- */

static bool decision_parse(struct view document, struct migration_decision *decision)
{
    OWN(message)
    Tccp__MigrationDecision *message = (Tccp__MigrationDecision *)protobuf_unpack_strict(
        &tccp__migration_decision__descriptor, document, MIGRATION_DECISION_SIZE_MAX);

    if (!message ||
        (message->verdict != TCCP__MIGRATION_VERDICT__MIGRATION_VERDICT_DONE &&
         message->verdict != TCCP__MIGRATION_VERDICT__MIGRATION_VERDICT_ABORTED) ||
        !message_digest(message->vm, &decision->vm)) {
        return false;
    }
    decision->verdict = message->verdict == TCCP__MIGRATION_VERDICT__MIGRATION_VERDICT_DONE
                            ? MIGRATION_IS_DONE
                            : MIGRATION_IS_ABORTED;
    decision->session = (struct digest){{0}};
    if (message->session.len > 0 ? !message_digest(message->session, &decision->session) ||
                                       digest_is_zero(&decision->session)
                                 : decision->verdict == MIGRATION_IS_DONE) {
        return false;
    }
    decision->migration = message->migration;
    decision->owner_registration = message->owner_registration;
    decision->generation = message->generation;
    return true;
}

enum status migration_decision_peek(struct view bytes, struct migration_decision *ret_decision,
                                    struct refusal *refusal)
{
    OWN(signed_message) struct signed_message message = {{0}, {0}};

    TRY(signed_message_parse(SIGNED_MIGRATION_DECISION, bytes, &message, refusal));
    return decision_parse(bytes_view(&message.document), ret_decision)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_MALFORMED, "migration decision");
}

enum status migration_decision_check(struct view bytes,
                                     const struct migration_decision_expectation *expectation,
                                     struct migration_decision *ret_decision,
                                     struct refusal *refusal)
{
    OWN(bytes) struct bytes document = {0};
    struct migration_decision decision;
    enum migration_side owner;

    TRY(signed_message_check(SIGNED_MIGRATION_DECISION, bytes, &expectation->scope,
                             expectation->tc_sign, &document, refusal));
    if (!decision_parse(bytes_view(&document), &decision)) {
        return refuse(refusal, REFUSAL_MALFORMED, "migration decision");
    }
    if (decision.migration != expectation->migration ||
        !digest_equal(&decision.vm, &expectation->vm)) {
        return refuse(refusal, REFUSAL_ORDER, "the decision is about another migration");
    }
    if (decision.generation <= expectation->generation) {
        return refuse(refusal, REFUSAL_GENERATION, "decision of %" PRIu64 ", ticket of %" PRIu64,
                      decision.generation, expectation->generation);
    }
    owner = decision.verdict == MIGRATION_IS_DONE ? SIDE_DESTINATION : SIDE_SOURCE;
    if (decision.owner_registration != expectation->registrations[owner]) {
        return refuse(refusal, REFUSAL_ORDER, "the decision gives the VM to a third");
    }
    /* An abort may come before the coordinator, or this node, knows of a session. */
    if (!digest_equal(&decision.session, &expectation->session) &&
        (decision.verdict == MIGRATION_IS_DONE ||
         (!digest_is_zero(&decision.session) && !digest_is_zero(&expectation->session)))) {
        return refuse(refusal, REFUSAL_ORDER, "the decision is about another session");
    }
    *ret_decision = decision;
    return STATUS_OK;
}
