/* Hands the coordinator's messages about migrations to the migrators of the VMs that they name
 * (docs/internals/protocol.md, section 5). */
#include "lib/base/message.h"
#include "lib/protocol/migration/migration_report.h"
#include "lib/protocol/migration/migration_ticket.h"
#include "nodeagent/vm/vms_internal.h"

void vms_take_ticket(struct vms *vms, struct view payload,
                     const struct registrant_identity *identity, const struct public_key *tc_sign)
{
    struct refusal refusal = {0};
    struct digest vm = {{0}};
    const struct vm_entry *entry;
    uint64_t migration;
    const enum status status = migration_ticket_peek(payload, &migration, &vm, &refusal);

    if (status != STATUS_OK) {
        log_vm_refusal("ticket-refused", &vm, status, &refusal);
        return;
    }
    entry = table_find(&vms->table, &vm);
    if (entry) {
        migrator_on_ticket(entry->migrator, payload, migration, identity, tc_sign);
    }
}

void vms_take_ready(struct vms *vms, struct view payload,
                    const struct registrant_identity *identity,
                    UNUSED const struct public_key *tc_sign)
{
    OWN(message)
    Tccp__MigrationReady *ready = (Tccp__MigrationReady *)protobuf_unpack(
        &tccp__migration_ready__descriptor, payload, MIGRATION_READY_SIZE_MAX);
    const struct vm_entry *entry;
    size_t cursor = 0;

    if (!ready) {
        return;
    }
    while ((entry = table_next(&vms->table, &cursor))) {
        if (migrator_has_ticket(entry->migrator, ready->migration)) {
            migrator_on_ready(entry->migrator, ready, identity);
            break;
        }
    }
}

/* Nothing of the migration is known here: the decision still says who is expected to run it. */
static void take_unknown(struct vms *vms, const struct vm_entry *entry, struct view payload,
                         const struct migration_decision *said,
                         const struct registrant_identity *identity,
                         const struct public_key *tc_sign)
{
    const uint64_t own = identity->registration_id;
    const struct migration_decision_expectation expectation = {
        .scope = identity->scope,
        .tc_sign = tc_sign,
        .migration = said->migration,
        .vm = said->vm,
        .generation = said->generation - 1,
        .registrations = {own, own},
        .session = said->session,
    };
    struct migration_decision decision;

    if ((!entry || entry->record.state == RECORD_OVER) && vms->is_listed &&
        migration_decision_check(payload, &expectation, &decision, NULL) == STATUS_OK) {
        vms_report(vms, &decision.vm, decision.generation, RECORD_FAILED,
                   entry ? entry->record.detail : "it is not on this node");
    }
}

void vms_take_decision(struct vms *vms, struct view payload,
                       const struct registrant_identity *identity, const struct public_key *tc_sign)
{
    struct migration_decision said = {0};
    struct refusal refusal = {0};
    const struct vm_entry *entry;
    const enum status status = migration_decision_peek(payload, &said, &refusal);

    if (status != STATUS_OK) {
        log_vm_refusal("decision-refused", &said.vm, status, &refusal);
        return;
    }
    entry = table_find(&vms->table, &said.vm);
    if (entry && entry->record.state != RECORD_OVER &&
        migrator_has_ticket(entry->migrator, said.migration)) {
        migrator_on_decision(entry->migrator, payload, identity, tc_sign);
    } else {
        take_unknown(vms, entry, payload, &said, identity, tc_sign);
    }
}
