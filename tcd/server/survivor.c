#include "tcd/server/survivor.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "tcd/admin/admin_call.h"
#include "tcd/backup/catch_up.h"
#include "tcd/backup/excerpt.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/keys/lost_signer.h"
#include "tcd/members/ek_ends.h"
#include "tcd/server/api_server.h"
#include "tcd/server/expiry.h"
#include "tcd/server/lifecycle.h"
#include "tcd/state/state_anchor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- the order, beside the log --- */

struct kept_order {
    struct recovery recovery;
    struct digest digest;
    struct bytes signed_document; /* Empty if an earlier release has stored only the document. */
};

static void kept_order_free(struct kept_order *order)
{
    bytes_free(&order->signed_document);
}
DEFINE_OWN_VALUE(kept_order, kept_order_free)

/* STATUS_NOT_FOUND: this member did not get its raft id by one. */
static enum status order_read(const struct tcd *tcd, struct kept_order *order)
{
    OWN(signed_document) Tccp__SignedDocument *message = NULL;
    OWN(bytes) struct bytes file = {0};
    struct view document;

    TRY(anchored_file_read(tcd->anchor, tcd->config.state_directory, ANCHORED_RECOVERY, &file));
    document = bytes_view(&file);
    if (signed_document_parse(document, &message, NULL) == STATUS_OK) {
        document = protobuf_view(message->document);
        order->signed_document = TAKE(file);
    }
    TRY(recovery_parse(document, &order->recovery, NULL));
    order->digest = sha256(document);
    return era_floor(order->recovery.era) == tcd->consensus.raft_id ? STATUS_OK : STATUS_NOT_FOUND;
}

/* --- asking --- */

/* Without a leader a member that starts applies nothing: its state may be older than its file. */
static const struct in_force *newest_documents(const struct tcd *tcd)
{
    const struct in_force *applied = machine_in_force(tcd->consensus.machine);

    return applied && perimeter_memory_check(&tcd->founding->bundle->seen, &applied->bundle->seen,
                                             NULL) == STATUS_OK
               ? applied
               : tcd->founding;
}

static uint64_t last_index(const struct tcd *tcd)
{
    struct replica_statistics statistics;

    replica_statistics(tcd->consensus.replica, &statistics);
    return statistics.last_index;
}

static uint64_t state_time_s(const struct tcd *tcd)
{
    OWN(command) struct command *command = NULL;
    const uint64_t applied_s = registry_time_s(tcd_registry(tcd));
    const struct view loaded = replica_last_loaded(tcd->consensus.replica);

    return loaded.size > 0 && command_decode(loaded, &command) == STATUS_OK &&
                   command->time_s > applied_s
               ? command->time_s
               : applied_s;
}

static enum status check_has_state(const struct tcd *tcd, struct refusal *ret_refusal)
{
    if (tcd->is_seed_locked) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "this member's state is intact, but its seed does not open in this boot: "
                      "reboot the members into the approved boot that they last ran in; `tccpctl "
                      "cluster status` names the cause");
    }
    if (tcd->phase == PHASE_ENDORSEMENT_EXPIRED ||
        (tcd->phase == PHASE_RUNNING && !expiry_is_endorsed(tcd))) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the endorsement has expired, so the members cannot reach each other: renew "
                      "it first; `tccpctl cluster status` lists the steps");
    }
    if (tcd->phase != PHASE_RUNNING || tcd->is_superseded || last_index(tcd) == 0) {
        return refuse(
            ret_refusal, REFUSAL_WRONG_STATE,
            "this member has no state to recover from (%s): run `tccpctl cluster status` "
            "on each of the others, and ask one that is running; if none is, add --backup FILE",
            tcd_phase_name(tcd->phase));
    }
    return STATUS_OK;
}

static enum status check_is_alone(const struct tcd *tcd, struct refusal *ret_refusal)
{
    if (replica_leader(tcd->consensus.replica) != 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "a member leads, so a majority lives: those that were lost join again by "
                      "themselves");
    }
    return STATUS_OK;
}

struct asking {
    struct admin_call *call;
    const struct tpm_ek *ek;
    struct bytes draft;
};

static void asking_free(struct asking *asking)
{
    bytes_free(&asking->draft);
    free(asking);
}
DEFINE_OWN_POINTER(asking, asking_free)

static void shown(void *argument, enum status status, struct host_evidence *evidence)
{
    OWN(asking) struct asking *asking = argument;
    Tccp__RecoveryRequest request = TCCP__RECOVERY_REQUEST__INIT;
    struct evidence_view view;
    Tccp__Evidence message;

    if (status != STATUS_OK) {
        admin_refuse_with(asking->call, REFUSAL_NOT_READY, "this member's TPM made no quote");
        return;
    }
    view = host_evidence_view(evidence);
    view.ek_certificate = bytes_view(&asking->ek->certificate);
    view.ek_issuers = bytes_view(&asking->ek->issuers);
    view.ek_public = bytes_view(&asking->ek->public_area);
    message = evidence_view_to_message(&view);
    request.draft = protobuf_data(bytes_view(&asking->draft));
    request.evidence = &message;
    admin_answer(asking->call, &request.base);
}

enum status survivor_quote(struct admin_call *call, const struct recovery *draft,
                           const struct manifest *manifest, struct refusal *ret_refusal)
{
    const struct evidence_demand demand = appraisal_demand(&manifest->member_policy->pcrs, NULL);
    const struct host *host = tcd_of_call(call)->host;
    OWN(asking) struct asking *asking = calloc(1, sizeof *asking);
    struct digest qualifying;

    if (!asking) {
        return STATUS_NO_MEMORY;
    }
    asking->call = call;
    asking->ek = ek_ends_own_key(host, draft->member, manifest) ?: host_ek(host);
    TRY(recovery_build(draft, &asking->draft));
    qualifying = recovery_request_qualifying(&draft->scope, bytes_view(&asking->draft));
    if (quoter_show(tcd_of_call(call)->quoter, &qualifying, &demand, shown, asking) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "this member's TPM is busy, or in trouble");
    }
    (void)TAKE(asking); /* The quoter's. */
    return STATUS_OK;
}

static enum status ask(struct admin_call *call, struct refusal *ret_refusal)
{
    const struct tcd *tcd = tcd_of_call(call);
    const struct manifest *manifest = newest_documents(tcd)->bundle->manifest;
    struct recovery draft;

    TRY(check_has_state(tcd, ret_refusal));
    TRY(check_is_alone(tcd, ret_refusal));
    draft = (struct recovery){
        .scope = *authority_scope(tcd->keyring.authority),
        .era = era_of(tcd->consensus.raft_id) + 1,
        .raft_id = tcd->consensus.raft_id,
        .last_index = last_index(tcd),
        .state_time_s = state_time_s(tcd),
        .manifest_version = manifest->version,
        .requested_s = time_wall_s(),
    };
    (void)snprintf(draft.member, sizeof draft.member, "%s", tcd->config.member);
    return survivor_quote(call, &draft, manifest, ret_refusal);
}

void survivor_answer(struct admin_call *call, enum status status, const struct refusal *refusal)
{
    Tccp__Done done = TCCP__DONE__INIT;

    if (status == STATUS_OK) {
        done.name = protobuf_string(tcd_of_call(call)->config.member);
        admin_answer(call, &done.base);
    } else {
        admin_refuse_or_fail(call, status, refusal);
    }
}

void admin_recovery_ask(struct admin_call *call)
{
    struct refusal refusal = {0};
    enum status status = ask(call, &refusal);

    if (status != STATUS_OK) {
        survivor_answer(call, status, &refusal);
    }
}

/* --- taking the order --- */

static enum status order_take(struct tcd *tcd, const Tccp__SignedDocument *document,
                              struct refusal *ret_refusal)
{
    /* The operator chooses a closed member's bundle, and could choose retired key holders. */
    const struct in_force *documents = tcd->drive ? tcd->consensus.kept : newest_documents(tcd);
    OWN(bytes) struct bytes packed = {0};
    struct recovery order;

    TRY(check_has_state(tcd, ret_refusal));
    TRY(recovery_check(document, &documents->bundle->root,
                       authority_scope(tcd->keyring.authority)->epoch, time_wall_s(), &order,
                       ret_refusal));
    if (strcmp(order.member, tcd->config.member) != 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "the order is for member %s, this is %s",
                      order.member, tcd->config.member);
    }
    if (era_floor(order.era) == tcd->consensus.raft_id) {
        return STATUS_OK; /* It was taken before. */
    }
    TRY(check_is_alone(tcd, ret_refusal));
    if (order.has_backup || order.raft_id != tcd->consensus.raft_id ||
        order.last_index != last_index(tcd)) {
        return refuse(ret_refusal, REFUSAL_RECOVERY_VOID,
                      "this member has been part of a majority since it asked");
    }
    TRY(protobuf_pack(&document->base, SIGNED_DOCUMENT_SIZE_MAX, &packed));
    TRY(anchored_file_write(tcd->anchor, tcd->config.state_directory, ANCHORED_RECOVERY,
                            bytes_view(&packed)));
    TRY(lifecycle_start_again(tcd, era_floor(order.era)));
    log_event(LOG_WARNING, "recovering", "member=%s era=%" PRIu64 " last_index=%" PRIu64,
              order.member, order.era, order.last_index);
    return STATUS_OK;
}

void admin_recovery_order(struct admin_call *call)
{
    struct refusal refusal = {0};

    survivor_answer(call, order_take(tcd_of_call(call), call->request->recovery_order, &refusal),
                    &refusal);
}

/* --- carrying it out --- */

enum status survivor_prepare(struct tcd *tcd, char *ret_error)
{
    OWN(kept_order) struct kept_order order = {0};

    /* Without its order it leads nobody, and can ask for another one. A log that was made from a
     * backup has no other members to leave out. */
    return order_read(tcd, &order) == STATUS_OK && !order.recovery.has_backup
               ? replica_recover(tcd->consensus.replica, order.recovery.last_index, ret_error)
               : STATUS_OK;
}

static void committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct tcd *tcd = argument;

    tcd->is_proposing_recovery = false;
    if (status == STATUS_OK && outcome->verdict != REFUSAL_NONE) {
        lifecycle_halt(tcd, HALT_PERMANENT, "recovery", outcome->detail);
    }
    if (status == STATUS_OK && consensus_is_in_its_era(&tcd->consensus)) {
        excerpt_remove(tcd->config.state_directory);
    }
}

static struct command next_command(const struct tcd *tcd, const struct kept_order *order)
{
    const uint32_t level = registry_level(tcd_registry(tcd));
    const struct catch_up goal = {.bundle = tcd->consensus.kept->bundle,
                                  .documents = split_bundle_documents(&tcd->founding_parts),
                                  .member = tcd->config.member,
                                  .order = order->digest};
    struct command command;

    if (order->recovery.has_backup && catch_up_next(&goal, tcd_registry(tcd), &command)) {
        return command;
    }
    /* No other member is left that would have to know it. */
    if (level < (order->recovery.lost_epoch != 0 ? LEVEL_LOST_EPOCHS : RECOVERY_LEVEL)) {
        return (struct command){.kind = COMMAND_LEVEL_RAISED, .level_raised = {level + 1}};
    }
    command = (struct command){.kind = COMMAND_RECOVERED,
                               .recovered = {.era = order->recovery.era,
                                             .manifest_version = order->recovery.manifest_version,
                                             .lost_epoch = order->recovery.lost_epoch,
                                             .order = order->digest}};
    if (level >= LEVEL_RESTORE) {
        command.recovered.signed_order = bytes_view(&order->signed_document);
    }
    (void)snprintf(command.recovered.member.text, sizeof command.recovered.member.text, "%s",
                   tcd->config.member);
    return command;
}

/* The lost decisions take effect together with RECOVERED, so nobody is served without them. */
static void lost_history_add(const struct tcd *tcd, const struct recovery *order,
                             struct excerpt *excerpt, struct command *command)
{
    const struct registry *registry = tcd_registry(tcd);
    const struct excerpt_trust trust = {order->scope.perimeter_id,
                                        lost_signer_of_history(&tcd->consensus, order)};
    const struct lost_history lost = {
        .since_s = order->state_time_s,
        .revision = order->has_backup ? order->last_index : registry_revision(registry),
        .epoch = registry_perimeter(registry)->epoch,
        .first_era = registry_perimeter(registry)->era,
        .end_era = order->era,
    };
    const enum status status = excerpt_load(excerpt, tcd->config.state_directory, &trust, &lost);

    /* The client sends them again once this member leads. */
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "audit-export-unreadable", "status=\"%s\"", status_text(status));
    }
    if (registry_level(registry) >= LEVEL_LOST_HISTORY) {
        command->recovered.lost = lost;
        command->recovered.facts = excerpt->facts;
    } else if (excerpt->stored) {
        *command = (struct command){.kind = COMMAND_LEVEL_RAISED,
                                    .level_raised = {registry_level(registry) + 1}};
    }
}

/* A state that was handed over to this member's seed is continued like one from a backup. */
static bool order_of_handover(const struct tcd *tcd, struct kept_order *order)
{
    const struct in_force *kept = tcd->consensus.kept;

    if (registry_perimeter(tcd_registry(tcd))->successor.epoch != kept->bundle->manifest->epoch) {
        return false;
    }
    order->recovery = (struct recovery){.era = era_of(tcd->consensus.raft_id),
                                        .manifest_version = kept->bundle->manifest->version,
                                        .has_backup = true};
    order->digest = kept->bundle_digest;
    return true;
}

void survivor_tick(struct tcd *tcd)
{
    OWN(excerpt) struct excerpt excerpt = {0};
    OWN(kept_order) struct kept_order order = {0};
    struct command command;

    if (!replica_is_leader(tcd->consensus.replica) || consensus_is_in_its_era(&tcd->consensus) ||
        tcd->is_proposing_recovery) {
        return;
    }
    if (!order_of_handover(tcd, &order) && order_read(tcd, &order) != STATUS_OK) {
        lifecycle_halt(tcd, HALT_PERMANENT, "recovery",
                       "the order in its state directory cannot be read");
    }
    command = next_command(tcd, &order);
    /* A handover loses nothing, and its order has no time. */
    if (command.kind == COMMAND_RECOVERED && order.recovery.state_time_s != 0) {
        lost_history_add(tcd, &order.recovery, &excerpt, &command);
    }
    tcd->is_proposing_recovery = true;
    consensus_propose(&tcd->consensus, &command, committed, tcd);
}

/* --- the others --- */

enum status survivor_check_peer(struct tcd *tcd, uint64_t raft_id, struct refusal *ret_refusal)
{
    const uint64_t era = era_of(raft_id), own_era = era_of(tcd->consensus.raft_id);

    if (era > own_era && !tcd->is_superseded) {
        tcd->is_superseded = true;
        if (lifecycle_start_again(tcd, tcd->consensus.raft_id) != STATUS_OK) {
            lifecycle_halt(tcd, HALT_TRANSIENT, "disk",
                           "cannot record that the coordinator continued without it");
        }
    }
    return era == own_era
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_WRONG_STATE,
                        "it is of era %" PRIu64 ", this member of era %" PRIu64, era, own_era);
}
