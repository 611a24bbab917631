#include "tcd/admin/admin_effect.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/change/change_effect.h"
#include "tcd/nodes/node_server.h"

/* A request, and what is known about its command before the effect is. */
struct review {
    struct admin_call *call;
    struct command *command;
    bool is_preview;
    char *const *accepted;
    size_t accepted_count;
    uint64_t since_ms;
    struct proposed_change change;
    struct refusal verdict; /* with which the state would refuse the command now */
};

static void answer_effect(struct admin_call *call, const struct change_effect *effect)
{
    Tccp__ChangeEffect reply = TCCP__CHANGE_EFFECT__INIT;
    Tccp__Consequence consequences[ARRAY_SIZE(effect->consequences)];
    Tccp__Consequence *pointers[ARRAY_SIZE(effect->consequences)];
    OWN(admin_list) struct admin_list list = {0};

    if (!admin_list_make(call, (size_t)EFFECT_SUBJECT_COUNT * EFFECT_ITEM_COUNT_MAX,
                         sizeof(Tccp__EffectItem), &list)) {
        return;
    }
    reply.items = (Tccp__EffectItem **)list.pointers;
    for (unsigned subject = 0; subject < EFFECT_SUBJECT_COUNT; subject++) {
        for (size_t i = 0; i < effect->lists[subject].count; i++) {
            const struct effect_item *source = &effect->lists[subject].items[i];
            Tccp__EffectItem *item = reply.items[reply.n_items++];

            tccp__effect_item__init(item);
            item->kind = protobuf_string(effect_subject_name((enum effect_subject)subject));
            item->name = protobuf_string(source->name.text);
            item->change = protobuf_string(source->change);
            item->detail = protobuf_string(source->detail);
            item->id = message_optional_digest(&source->id);
        }
        reply.items_omitted += effect->lists[subject].omitted;
    }
    for (size_t i = 0; i < effect->consequence_count; i++) {
        pointers[i] = &consequences[i];
        tccp__consequence__init(pointers[i]);
        consequences[i].name = protobuf_string(refusal_name(effect->consequences[i].code));
        consequences[i].detail = protobuf_string(effect->consequences[i].detail);
    }
    reply.n_consequences = effect->consequence_count;
    reply.consequences = pointers;
    reply.members_before = effect->before.voters;
    reply.replicating_before = effect->before.replicating;
    reply.members_after = effect->after.voters;
    reply.replicating_after = effect->after.replicating;
    reply.vms_interrupted = effect->vms_interrupted;
    reply.vms_unplaceable = effect->vms_unplaceable;
    reply.disks_stranded = effect->disks_stranded;
    admin_answer(call, &reply.base);
}

/* A request that is sent again after a change of leader gets the result that it had. */
static bool was_executed(const struct admin_call *call)
{
    const Tccp__RequestId *id = call->request->id;
    struct outcome outcome;

    return id &&
           registry_result(admin_registry(call->session->admin), id->session, id->number, &outcome);
}

static void decide(const struct review *review, const struct change_effect *effect)
{
    const struct refusal *unaccepted =
        change_effect_unaccepted(effect, review->accepted, review->accepted_count);

    /* Without a consequence the state refuses the command itself, and notes it in the audit log. */
    if (review->verdict.code != REFUSAL_NONE && (review->is_preview || unaccepted)) {
        admin_refuse(review->call, &review->verdict);
    } else if (review->is_preview) {
        answer_effect(review->call, effect);
    } else if (unaccepted) {
        /* An older client prints nothing but the name and this text. */
        admin_refuse_with(review->call, unaccepted->code,
                          "%.170s; to go ahead, add `--accept %s` with a current tccpctl",
                          unaccepted->detail, refusal_name(unaccepted->code));
    } else {
        for (size_t i = 0; i < effect->consequence_count; i++) {
            log_event(LOG_WARNING, "consequence-accepted", "peer=%s consequence=%s detail=\"%s\"",
                      review->call->session->address, refusal_name(effect->consequences[i].code),
                      effect->consequences[i].detail);
        }
        admin_propose(review->call, review->command);
    }
}

static void conclude(const struct review *review)
{
    const struct admin *admin = review->call->session->admin;
    OWN(change_effect) struct change_effect *effect = NULL;
    struct roster roster = {.since_ms = review->since_ms};
    enum status status;

    if (!review->is_preview && was_executed(review->call)) {
        admin_propose(review->call, review->command);
        return;
    }
    roster.count = consensus_members(admin->consensus, roster.members);
    status = change_effect_new(admin_registry(admin), &roster, &review->change, &effect);
    if (status == STATUS_OK) {
        decide(review, effect);
    } else {
        admin_fail(review->call, status);
    }
}

/* --- documents --- */

struct forecaster {
    const struct admin *admin;
    const struct manifest *before, *after;
    uint64_t now_s;
};

static struct forecast forecast_of_node(void *argument, const struct node *node)
{
    const struct forecaster *forecaster = argument;
    const struct admin *admin = forecaster->admin;
    const struct observations observations = {
        .pcrs = node_server_quoted_pcrs(admin->node_server, node->registration.id),
        .staged = staged_verdicts_find(admin->staged_verdicts, node->name.text),
    };

    return forecast_node(forecaster->before, forecaster->after, node, observations,
                         forecaster->now_s);
}

static struct forecast forecast_of_member(void *argument, const struct member *member)
{
    const struct forecaster *forecaster = argument;
    const struct admin *admin = forecaster->admin;
    const struct peer_report *report =
        peer_report(peers_find(admin->peers, member->raft_id), time_boot_ms());

    /* change_check_leader() has held a fresh quote of the leader against the new policy. */
    if (member->raft_id == admin->consensus->raft_id) {
        return (struct forecast){FORECAST_ADMITTED, ""};
    }
    return forecast_member(forecaster->before, forecaster->after, report ? &report->pcrs : NULL,
                           forecaster->now_s);
}

/* The command as the state would get it, with the facts of its documents. */
static enum status command_as_committed(const struct command *command, struct command **ret_command)
{
    OWN(bytes) struct bytes bytes = {0};

    TRY(command_encode(command, &bytes));
    return command_decode(bytes_view(&bytes), ret_command);
}

void admin_effect_of_documents(struct admin_call *call, struct command *command,
                               const struct manifest *after, uint64_t since_ms)
{
    const Tccp__PerimeterApply *request = call->request->perimeter_apply;
    const struct admin *admin = call->session->admin;
    const struct in_force *in_force = consensus_in_force(admin->consensus);
    struct forecaster forecaster = {admin, NULL, after, time_wall_s()};
    struct review review = {
        .call = call,
        .command = command,
        .is_preview = call->request->kind_case == TCCP__ADMIN_REQUEST__KIND_PERIMETER_PREVIEW,
        .accepted = request->accept,
        .accepted_count = request->n_accept,
        .since_ms = since_ms,
    };
    OWN(command) struct command *committed = NULL;
    struct manifest_facts *facts;
    enum status status = in_force ? STATUS_OK : STATUS_NOT_READY;

    status = consensus_leads(admin->consensus) ? status : STATUS_NOT_LEADER;
    status = status == STATUS_OK ? command_as_committed(command, &committed) : status;
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    facts = committed->manifest_applied.manifest_facts;
    if (facts && review.is_preview && request->references_follow) {
        facts->reference_count = 0;
    }
    review.verdict = registry_check_documents(admin_registry(admin), &committed->manifest_applied);
    forecaster.before = in_force->bundle->manifest;
    review.change = (struct proposed_change){
        .manifest = facts,
        .member_forecast = forecast_of_member,
        .node_forecast = forecast_of_node,
        .argument = &forecaster,
    };
    conclude(&review);
}

/* --- revocations --- */

void admin_effect_of_revocation(struct admin_call *call, struct command *command)
{
    const struct admin *admin = call->session->admin;
    const char *name = command->node_revoked.node.text;
    const struct node *node = registry_node_by_name(admin_registry(admin), name);
    struct review review = {
        .call = call,
        .command = command,
        .is_preview = true,
        .since_ms = time_boot_ms() - REPLICA_BEHIND_MS,
        .change = {.revoked = node},
    };

    if (!consensus_leads(admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER);
        return;
    }
    if (!node) {
        review.verdict = refusal_make(REFUSAL_NOT_FOUND, "no node %s", name);
    } else if (node->standing == NODE_REVOKED) {
        review.verdict = refusal_make(REFUSAL_NODE_REVOKED, "%s was revoked before", name);
    }
    conclude(&review);
}

/* Both kinds of a request carry the same message, in the same place of the union. */
void admin_node_revoke_preview(struct admin_call *call)
{
    admin_node_revoke(call);
}

void admin_perimeter_preview(struct admin_call *call)
{
    admin_perimeter_apply(call);
}
