/*
 * A rotation onto closed members (docs/internals/rotation.md). An empty closed member makes the new
 * seed as at a founding. The old coordinator stops, and gives it the state and the earlier seeds.
 *
 * Invariants:
 * - The new seed never reaches an old member, and no volume or MAC of a member outlives its epoch.
 * - The seeds of a closed epoch go only to an epoch that the key holders have stated to be closed.
 *   Those of a strict epoch also need their statement on strict mode.
 * - The successor continues only a state that was stopped for it, so no acknowledged change is
 *   lost. The old members keep that state, and can hand it over again.
 * - Anybody who has an earlier seed can forge such a state. So the successor applies the new
 *   manifest itself, and RECOVERED ends all memberships and registrations before it serves anybody.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/perimeter/closed_members.h"
#include "tcd/admin/change/strict_check.h"
#include "tcd/admin/change_check.h"
#include "tcd/admin/rotation_check.h"
#include "tcd/backup/handover_check.h"
#include "tcd/keys/former_seeds.h"
#include "tcd/replication/replica_import.h"
#include "tcd/server/api_server.h"
#include "tcd/server/closed_member.h"
#include "tcd/server/lifecycle.h"
#include "tcd/server/restore.h"
#include "tcd/server/startup.h"
#include "tcd/server/survivor.h"
#include "tcd/state/state_anchor.h"

#include <inttypes.h>

/* --- the old leader --- */

/* The operator may have withheld this epoch's statement. */
static bool is_closed(const struct tcd *tcd)
{
    return registry_perimeter(tcd_registry(tcd))->closed_members.size > 0 ||
           (tcd->drive && !tcd->consensus.kept->bundle->manifest->development);
}

static enum status closed_check(const struct tcd *tcd, struct view statement,
                                const struct bundle *next, struct refusal *ret_refusal)
{
    return is_closed(tcd) || statement.size > 0 ? closed_members_check(statement, next, ret_refusal)
                                                : STATUS_OK;
}

static enum status seeds_wrap(const struct tcd *tcd, const struct bundle *next,
                              struct bytes *ret_list)
{
    const struct view list = bytes_view(&registry_perimeter(tcd_registry(tcd))->former_seeds);

    return is_closed(tcd)
               ? former_seeds_hand_over(list, tcd->keyring.authority, &next->endorsement, ret_list)
               : rotation_wrap_seeds(&tcd->admin, next, ret_list);
}

/* The successor accepts the manifest without the review that `perimeter apply` would give it. */
static enum status manifest_review(const struct registry *registry, const struct in_force *next,
                                   const Tccp__RotationStep *step, struct refusal *ret_refusal)
{
    const struct strict_change strict = {.statement = protobuf_view(step->strict),
                                         .closed_members = protobuf_view(step->closed_members),
                                         .after = next->bundle,
                                         .has_manifest = true};
    struct command command = {.kind = COMMAND_MANIFEST_APPLIED};
    OWN(split_bundle) struct split_bundle parts = {0};
    OWN(command) struct command *decoded = NULL;
    OWN(bytes) struct bytes bytes = {0};
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (node->in_manifest &&
            !manifest_node_by_ek(next->bundle->manifest, tpm_name_view(&node->ek_name))) {
            return refuse(
                ret_refusal, REFUSAL_WRONG_STATE,
                "the manifest drops node %s: do that first, with a manifest of the current epoch",
                node->name.text);
        }
    }
    TRY(change_check_operators(registry, next->bundle->manifest, ret_refusal));
    TRY(strict_change_check(registry, &strict, ret_refusal));
    TRY(split_bundle_of(bytes_view(&next->bundle_bytes), &parts));
    command.manifest_applied.manifest = bytes_view(&parts.manifest);
    command.manifest_applied.endorsement = bytes_view(&parts.endorsement);
    command.manifest_applied.strict = strict.statement;
    TRY(command_encode(&command, &bytes));
    TRY(command_decode(bytes_view(&bytes), &decoded));
    *ret_refusal = registry_check_documents(registry, &decoded->manifest_applied);
    return ret_refusal->code == REFUSAL_NONE ? STATUS_OK : STATUS_REFUSED;
}

static void on_handed_over(void *argument, enum status status, const struct outcome *outcome)
{
    struct admin_call *call = argument;

    if (status != STATUS_OK) {
        admin_fail(call, status);
    } else if (outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail);
    } else {
        const struct perimeter *perimeter = registry_perimeter(tcd_registry(tcd_of_call(call)));

        rotation_answer(call, NULL, bytes_view(&perimeter->successor.former_seeds));
    }
}

static enum status give(struct admin_call *call, struct refusal *ret_refusal)
{
    const Tccp__RotationStep *step = call->request->handover_give;
    const struct tcd *tcd = tcd_of_call(call);
    const struct successor *successor = &registry_perimeter(tcd_registry(tcd))->successor;
    struct command command = {.kind = COMMAND_HANDED_OVER, .actor = call->session->key_id};
    OWN(in_force) struct in_force *next = NULL;
    OWN(bytes) struct bytes former_seeds = {0};

    TRY(rotation_documents(call, step, &next, ret_refusal));
    if (successor->epoch == next->bundle->manifest->epoch) {
        rotation_answer(call, NULL, bytes_view(&successor->former_seeds));
        return STATUS_OK;
    }
    TRY(closed_check(tcd, protobuf_view(step->closed_members), next->bundle, ret_refusal));
    TRY(manifest_review(tcd_registry(tcd), next, step, ret_refusal));
    TRY(seeds_wrap(tcd, next->bundle, &former_seeds));
    if (step->rehearsal) {
        rotation_answer(call, NULL, bytes_view(&former_seeds));
        return STATUS_OK;
    }
    command.handed_over.epoch = next->bundle->manifest->epoch;
    command.handed_over.former_seeds = bytes_view(&former_seeds);
    command.handed_over.closed_members = protobuf_view(step->closed_members);
    command.handed_over.strict = protobuf_view(step->strict);
    registry_rest(tcd_registry(tcd), &command.rests);
    consensus_propose(&tcd->consensus, &command, on_handed_over, call);
    return STATUS_OK;
}

void admin_handover_give(struct admin_call *call)
{
    struct refusal refusal = {0};
    const enum status status = give(call, &refusal);

    if (status != STATUS_OK) {
        survivor_answer(call, status, &refusal);
    }
}

/* --- the successor --- */

static enum status install(struct tcd *tcd, struct in_force *next,
                           const struct replica_import *import, struct refusal *ret_refusal)
{
    char directory[STARTUP_PATH_SIZE];
    struct replica_import placed = *import;

    /* Until the first entry voids the founding mark, a restart waits for this request again. */
    TRY(closed_founding_complete(tcd, next, ret_refusal));
    TRY(startup_raft_directory(tcd, directory));
    placed.directory = directory;
    placed.address =
        manifest_member_by_name(next->bundle->manifest, tcd->config.member)->raft_address;
    placed.authentication = state_anchor_authentication(tcd->anchor);
    TRY(replica_import(&placed));
    log_event(LOG_NOTICE, "state-taken-over", "epoch=%" PRIu64 " revision=%" PRIu64,
              next->bundle->manifest->epoch, import->revision);
    return lifecycle_run(tcd, next, import->raft_id, false, ret_refusal);
}

static enum status take(struct tcd *tcd, const Tccp__RotationStep *step,
                        struct refusal *ret_refusal)
{
    OWN(cluster_backup) struct cluster_backup backup = {0};
    OWN(in_force) struct in_force *next = NULL;
    OWN(bytes) struct bytes state = {0};
    struct replica_import import;
    struct digest manifest;

    if (!tcd->drive || tcd->phase != PHASE_AWAITING_ENDORSEMENT || !step->manifest ||
        !step->endorsement || !tcd->restore) {
        return refuse(
            ret_refusal, REFUSAL_WRONG_STATE,
            "this is not a closed member that has made a new seed and received the state");
    }
    TRY(lifecycle_with_endorsement(tcd, step->endorsement, &next, ret_refusal));
    manifest = sha256(protobuf_view(step->manifest->document));
    if (!digest_equal(&manifest, &next->bundle->manifest->digest)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "give the manifest that is in this member's bundle, version %" PRIu64,
                      next->bundle->manifest->version);
    }
    TRY(cluster_backup_verify(restore_uploaded(tcd->restore), &tcd->config.perimeter_id, &backup,
                              ret_refusal));
    TRY(handover_check(
        &(struct handover_successor){.member = tcd->config.member,
                                     .authority = tcd->keyring.authority,
                                     .in_force = next,
                                     .documents = split_bundle_documents(&tcd->founding_parts),
                                     .now_s = time_wall_s()},
        &(struct handover_offer){&backup, protobuf_view(step->sealed), step->rehearsal}, &state,
        &import, ret_refusal));
    return step->rehearsal ? STATUS_OK : install(tcd, next, &import, ret_refusal);
}

void admin_handover_take(struct admin_call *call)
{
    struct refusal refusal = {0};

    survivor_answer(call, take(tcd_of_call(call), call->request->handover_take, &refusal),
                    &refusal);
}
