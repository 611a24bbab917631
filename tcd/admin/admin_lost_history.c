/* Requests about what a recovery has lost (tcd/core/cluster/lost_history.h). */
#include "tcd/admin/admin_call.h"
#include "tcd/backup/excerpt.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/keys/lost_signer.h"

#include "lib/base/protobuf.h"

#include <stdlib.h>

struct recall {
    struct admin_call *call;
    struct excerpt excerpt;
};

static void recall_free(struct recall *recall)
{
    excerpt_free(&recall->excerpt);
    free(recall);
}
DEFINE_OWN_POINTER(recall, recall_free)

/* The state only blocks a VM whose deletion or policy was lost. Its owner has to finish that. */
static const char *result_of(const struct registry *registry, const struct audit_fact *fact)
{
    const enum fact_fate fate = lost_history_fate(registry, fact);
    const bool awaits_owner = (fact->kind == FACT_VM_DELETED || fact->kind == FACT_POLICY) &&
                              registry_vm(registry, &fact->id);

    if (fate == FATE_OUTDATED) {
        return "outdated";
    }
    return fate == FATE_IN_FORCE && !awaits_owner ? "restored" : "repeat";
}

static void recall_answer(void *argument, enum status status, const struct outcome *outcome)
{
    OWN(recall) struct recall *recall = argument;
    struct admin_call *call = recall->call;
    Tccp__RecallReply reply = TCCP__RECALL_REPLY__INIT;
    char *results[EXCERPT_COUNT_MAX];

    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (outcome && outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail);
        return;
    }
    reply.results = results;
    while (reply.n_results < call->request->audit_recall->n_slices) {
        results[reply.n_results++] = protobuf_string("");
    }
    for (unsigned i = 0; i < recall->excerpt.facts.count; i++) {
        results[recall->excerpt.slices[i]] = protobuf_string(
            result_of(admin_registry(call->session->admin), &recall->excerpt.facts.items[i]));
    }
    admin_answer(call, &reply.base);
}

/* Applying a fact twice changes nothing, so this change needs no session. */
void admin_audit_recall(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct registry *registry = admin_registry(admin);
    const struct excerpt_trust trust = {admin->perimeter_id,
                                        lost_signer_of_history(admin->consensus, NULL)};
    struct command command = {.kind = COMMAND_FACTS_RECALLED, .actor = call->session->key_id};
    OWN(recall) struct recall *recall = calloc(1, sizeof *recall);
    struct refusal refusal = {0};
    const enum status status =
        recall ? excerpt_verify(&recall->excerpt, call->request->audit_recall, &trust,
                                &registry_perimeter(registry)->lost, &refusal)
               : STATUS_NO_MEMORY;

    if (status != STATUS_OK) {
        admin_refuse_or_fail(call, status, &refusal);
        return;
    }
    recall->call = call;
    command.facts_recalled = recall->excerpt.facts;
    for (unsigned i = 0; i < command.facts_recalled.count; i++) {
        if (lost_history_fate(registry, &command.facts_recalled.items[i]) == FATE_NEW) {
            consensus_propose(admin->consensus, &command, recall_answer, TAKE(recall));
            return;
        }
    }
    recall_answer(TAKE(recall), STATUS_OK, NULL);
}

void admin_recovery_acknowledge(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    Tccp__Done done = TCCP__DONE__INIT;

    if (consensus_leads(admin->consensus) &&
        registry_perimeter(admin_registry(admin))->lost.end_era == 0) {
        done.revision = registry_revision(admin_registry(admin));
        admin_answer(call, &done.base);
    } else {
        admin_propose(call, &(struct command){.kind = COMMAND_RECOVERY_ACKNOWLEDGED});
    }
}
