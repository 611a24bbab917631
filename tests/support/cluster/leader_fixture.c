#include "tests/support/cluster/leader_fixture.h"

#include "lib/transport/timer.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>

static struct leader *leader_of(const struct consensus *consensus)
{
    return editable(consensus);
}

/* --- the log --- */

static const struct registry *call_registry(const struct consensus *consensus)
{
    return leader_of(consensus)->core->registry;
}

static struct in_force *call_in_force(const struct consensus *consensus)
{
    return leader_of(consensus)->in_force;
}

static uint64_t call_steady_s(const struct consensus *consensus)
{
    return leader_of(consensus)->steady_s;
}

static bool call_is_leader(const struct consensus *consensus)
{
    return !leader_of(consensus)->follows;
}

static uint64_t call_leader(const struct consensus *consensus)
{
    return call_is_leader(consensus) ? consensus->raft_id : 0;
}

void leader_commit(const struct leader *leader, struct command *command, proposal_done done,
                   void *argument)
{
    (void)fixture_do(leader->core, command);
    reconciler_applied(leader->reconciler, command, &leader->core->outcome);
    done(argument, STATUS_OK, &leader->core->outcome);
}

static void call_propose(const struct consensus *consensus, struct command *command,
                         proposal_done done, void *argument)
{
    const struct leader *leader = leader_of(consensus);

    if (leader->hooks.propose) {
        leader->hooks.propose(command, done, argument);
    } else {
        leader_commit(leader, command, done, argument);
    }
}

static enum status call_read(const struct consensus *consensus, replica_done done, void *argument)
{
    const struct leader *leader = leader_of(consensus);

    if (leader->hooks.read) {
        return leader->hooks.read(done, argument);
    }
    done(argument, STATUS_OK);
    return STATUS_OK;
}

static enum status call_step_down(const struct consensus *consensus, uint64_t raft_id,
                                  UNUSED replica_done done, UNUSED void *argument)
{
    leader_of(consensus)->successor = raft_id;
    return STATUS_OK;
}

/* All members that have joined vote. */
static size_t call_members(const struct consensus *consensus,
                           struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    const struct member *member;
    size_t count = 0, cursor = 0;

    while ((member = registry_member_next(call_registry(consensus), &cursor))) {
        ret_members[count++] =
            (struct replica_member){.raft_id = member->raft_id, .role = REPLICA_VOTER};
    }
    return count;
}

static void call_statistics(UNUSED const struct consensus *consensus,
                            struct replica_statistics *ret_statistics)
{
    *ret_statistics = (struct replica_statistics){.last_index = 10};
}

static const struct consensus_calls calls = {
    .registry = call_registry,
    .in_force = call_in_force,
    .steady_s = call_steady_s,
    .is_leader = call_is_leader,
    .leader = call_leader,
    .propose = call_propose,
    .read = call_read,
    .step_down = call_step_down,
    .members = call_members,
    .statistics = call_statistics,
};

/* --- nodes --- */

static bool link_reaches(void *argument, UNUSED uint64_t registration_id)
{
    const struct leader *leader = argument;

    return !leader->nodes_are_away;
}

static struct storage_space link_space(void *argument, uint64_t registration_id)
{
    const struct leader *leader = argument;

    return leader->hooks.space ? leader->hooks.space(registration_id) : (struct storage_space){0};
}

static size_t link_queued_size(void *argument, UNUSED uint64_t registration_id)
{
    const struct leader *leader = argument;

    return leader->queued_size;
}

static enum status link_send(void *argument, uint64_t registration_id, Tccp__NodeMessageKind kind,
                             struct view payload)
{
    const struct leader *leader = argument;

    if (leader->nodes_are_away) {
        return STATUS_NOT_FOUND;
    }
    return leader->hooks.send ? leader->hooks.send(registration_id, kind, payload) : STATUS_OK;
}

void leader_assume_key_sent(struct leader *leader, const struct vm *vm, uint64_t now_ms)
{
    struct sent_order *order = editable(key_release_last(leader->reconciler->keys, vm));

    order->generation = vm->generation;
    order->attempted_ms = now_ms;
}

/* --- users --- */

struct admin_session leader_session(struct leader *leader, enum caller caller, struct digest key_id)
{
    return (struct admin_session){.admin = &leader->admin,
                                  .answer = leader->hooks.answer,
                                  .caller = caller,
                                  .key_id = key_id};
}

struct refusal leader_refusal_of(const Tccp__AdminResponse *response)
{
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        refusal.code = refusal_of_name(response->failure->reason);
        (void)snprintf(refusal.detail, sizeof refusal.detail, "%s", response->failure->detail);
    }
    return refusal;
}

/* --- the whole --- */

void leader_start(struct leader *leader, struct fixture *core, struct leader_hooks hooks)
{
    static const struct image_store no_store;
    const struct store_logins store_logins = {.store = &no_store};
    const struct scope scope = hooks.scope ? *hooks.scope : registry_scope(core->registry);
    const struct digest seed = sha256(view_string("a seed"));

    *leader = (struct leader){
        .consensus = {.calls = &calls, .raft_id = 1},
        .core = core,
        .hooks = hooks,
        .nodes = {link_reaches, link_queued_size, link_send, link_space, leader},
    };
    ASSERT(authority_create(&scope, digest_view(&seed), &leader->keyring.authority) == STATUS_OK);
    ASSERT(leases_new(&leader->leases) == STATUS_OK);
    leader->reconciler = reconciler_new(&(struct reconciler_config){
        .consensus = &leader->consensus,
        .keyring = &leader->keyring,
        .nodes = leader->nodes,
        .leases = leader->leases,
        .store_logins = store_logins,
        .now_ms = hooks.now_ms ? hooks.now_ms : time_boot_ms,
    });
    leader->admin = (struct admin){
        .member = "tc-0",
        .store_logins = store_logins,
        .consensus = &leader->consensus,
        .keyring = &leader->keyring,
        .leases = leader->leases,
        .reconciler = leader->reconciler,
    };
}

void leader_stop(struct leader *leader)
{
    reconciler_free(leader->reconciler);
    leases_free(leader->leases);
    authority_free(leader->keyring.authority);
    fixture_stop(leader->core);
}
