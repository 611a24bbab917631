/*
 * The coordinator: the real registry, reconciler and request handlers on a log that is only a
 * queue. The release of keys, the proof of a launch and the nodes' leases are played.
 */
#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/reconcile/base/throttle.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/node_messages.h"
#include "tests/simulation/storage/world.h"

#include <stdlib.h>

enum { TICK_MS = 250, ELECTION_MAX_MS = 3000 };

struct proposal {
    struct proposal *next;
    struct bytes command;
    proposal_done done;
    void *argument;
};

static struct fixture core;
static struct leader leader;

static struct cluster {
    struct proposal *proposals; /* The oldest comes first. */
    bool is_committing;
    uint64_t elected_ms, seen_ms[NODE_COUNT], era, saved_era;
    struct bytes saved;
} cluster;

struct leader *coordinator(void)
{
    return &leader;
}

const struct registry *state(void)
{
    return core.registry;
}

const struct disk *recorded_disk(unsigned disk)
{
    return registry_disk(state(), disk_id(disk));
}

static const struct node *recorded_node(unsigned node)
{
    return registry_node_by_name(state(), fixture_node_name(node).text);
}

unsigned node_number(uint64_t node_id)
{
    unsigned node = 0;

    while (recorded_node(node)->id != node_id) {
        node++;
    }
    return node;
}

/* --- the log --- */

const struct outcome *coordinator_commit(struct command command)
{
    command.time_s = time_wall_s();
    command.steady_s = now_s();
    if (registry_apply(core.registry, &command, &core.outcome) == REFUSAL_NONE) {
        oracle_committed(&command);
        dates_committed(&command);
        if (leader.reconciler && !leader.follows) {
            reconciler_applied(leader.reconciler, &command, &core.outcome);
        }
    } else {
        trace("%s is refused: %s", command_kind_name(command.kind), core.outcome.detail);
    }
    return &core.outcome;
}

/* Without a leader, the proposer does not learn whether its command was committed. */
static void proposal_decide(bool commits)
{
    struct proposal *proposal = cluster.proposals;
    OWN(command) struct command *command = NULL;

    cluster.proposals = proposal->next;
    if (commits && command_decode(bytes_view(&proposal->command), &command) != STATUS_OK) {
        violation("a proposed command cannot be decoded");
        commits = false;
    }
    if (commits) {
        (void)coordinator_commit(*command);
    }
    if (commits && !leader.follows) {
        proposal->done(proposal->argument, STATUS_OK, &core.outcome);
    } else {
        proposal->done(proposal->argument, STATUS_NOT_LEADER, NULL);
    }
    bytes_free(&proposal->command);
    free(proposal);
}

static void on_committed(UNUSED void *argument)
{
    unsigned count = 0;

    cluster.is_committing = false;
    for (const struct proposal *at = cluster.proposals; at; at = at->next) {
        count++;
    }
    for (; count > 0 && cluster.proposals; count--) {
        proposal_decide(true);
    }
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    struct proposal **link = &cluster.proposals;

    if (leader.follows) {
        done(argument, STATUS_NOT_LEADER, NULL);
        return;
    }
    while (*link) {
        link = &(*link)->next;
    }
    *link = calloc(1, sizeof **link);
    ASSERT(*link);
    (*link)->done = done;
    (*link)->argument = argument;
    if (command_encode(command, &(*link)->command) != STATUS_OK) {
        violation("%s cannot be encoded", command_kind_name(command->kind));
    }
    if (!cluster.is_committing) {
        cluster.is_committing = true;
        later(draw_delay(), on_committed, NULL);
    }
}

/* --- keys --- */

REPLACE(key_release_begin);
void replaced_key_release_begin(UNUSED struct key_release *keys, const struct digest *vm_id,
                                enum order_purpose purpose)
{
    const struct vm *vm = registry_vm(state(), vm_id);
    const struct start_order order = {vm->id, purpose, vm->generation, disk_order_of(&vm->disk),
                                      second_disk_orders_of(vm)};

    if (node_link_send(&leader.nodes, vm->owner.registration, MESSAGE(LAUNCH_ORDER),
                       (struct view){(const uint8_t *)&order, sizeof order}) == STATUS_OK) {
        leader_assume_key_sent(&leader, vm, now_ms());
        throttle_set(leader.reconciler->context, vm, THROTTLE_MESSAGE, 0);
        reconciler_visit(leader.reconciler, vm_id);
    }
}

REPLACE(key_release_try_ticket);
void replaced_key_release_try_ticket(UNUSED const struct key_release *keys,
                                     UNUSED const struct vm *vm, ticket_tried done, void *argument)
{
    done(argument, STATUS_OK);
}

REPLACE(key_release_open_ticket);
enum status replaced_key_release_open_ticket(UNUSED const struct key_release *keys,
                                             const struct vm *vm,
                                             UNUSED const struct launch_request *request,
                                             struct ticket *ret_ticket)
{
    ret_ticket->secret.key = digest_view(&vm->id);
    return STATUS_OK;
}

REPLACE(key_release_for_backup);
enum status replaced_key_release_for_backup(UNUSED struct key_release *keys, const struct vm *vm,
                                            UNUSED const struct node *node,
                                            struct bytes *ret_sealed,
                                            UNUSED struct refusal *ret_refusal)
{
    static const uint8_t zeroes[DISK_SLOT_COUNT * SHA256_SIZE];

    return bytes_copy((struct view){zeroes, (size_t)vm->backups.attempt.disk_count * SHA256_SIZE},
                      ret_sealed);
}

REPLACE(hpke_open);
enum status replaced_hpke_open(UNUSED const struct private_key *key, UNUSED struct view info,
                               UNUSED struct view aad, struct view sealed,
                               struct secret *ret_plaintext)
{
    return secret_copy(sealed, ret_plaintext);
}

/* A hash stands in for each signature, which would take a fifth of the time. */
static enum status hash_sign(UNUSED const void *key, struct view input, struct bytes *ret_signature)
{
    const struct digest digest = sha256(input);

    return bytes_copy(digest_view(&digest), ret_signature);
}

REPLACE(keyring_signer);
struct signer replaced_keyring_signer(UNUSED const struct keyring *keyring)
{
    return (struct signer){.sign = hash_sign};
}

REPLACE(document_signature_check);
enum status replaced_document_signature_check(enum signed_kind kind, const struct scope *scope,
                                              struct view document, struct view signature,
                                              UNUSED const struct public_key *key,
                                              struct refusal *refusal)
{
    OWN(bytes) struct bytes expected = {0};

    TRY(document_signature_make(kind, scope, document, &(struct signer){.sign = hash_sign},
                                &expected));
    return view_equal(bytes_view(&expected), signature)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_BAD_SIGNATURE, "the hash differs");
}

/* The message is the guest's record. */
static void launch_confirm(const struct node *node, const struct vm_record *record)
{
    const struct vm *vm = registry_vm(state(), &record->vm);

    if (vm->state == VM_LAUNCHING && vm->generation == record->granted_generation) {
        context_propose(leader.reconciler->context, vm, node,
                        &(struct command){.kind = COMMAND_LAUNCHED, .vm.measurement = vm->id});
    }
}

/* --- nodes --- */

uint64_t coordinator_admit(unsigned node, uint64_t registration)
{
    const struct node *known = recorded_node(node);

    if (leader.follows) {
        return 0;
    }
    if (known->registration.live && known->registration.id == registration) {
        network_open(node, registration);
        reconciler_callbacks(leader.reconciler).on_resumed(leader.reconciler, known);
        return registration;
    }
    if (coordinator_commit(fixture_registration(&core, node))->verdict != REFUSAL_NONE) {
        violation("node %u cannot register: %s", node, core.outcome.detail);
        return 0;
    }
    network_open(node, known->registration.id);
    return known->registration.id;
}

void coordinator_receive(unsigned node, Tccp__NodeMessageKind kind, struct view payload)
{
    if (kind == MESSAGE(LAUNCHED)) {
        launch_confirm(recorded_node(node), (const void *)payload.data);
    } else if (!node_messages_dispatch(leader.reconciler, recorded_node(node), kind, payload)) {
        violation("the leader does not know a message of node %u", node);
    }
}

static void leases_check(void)
{
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        if (network_is_open(node) || leader.follows) {
            cluster.seen_ms[node] = now_ms();
        } else if (now_ms() - cluster.seen_ms[node] > FIXTURE_LEASE_S * UINT64_C(1000) &&
                   recorded_node(node)->registration.live) {
            (void)coordinator_commit(fixture_node_command(&core, COMMAND_LEASE_EXPIRED, node));
        }
    }
}

/* --- leaders --- */

static void on_tick(UNUSED void *argument)
{
    leader.steady_s = now_s();
    leases_check();
    if (leader.follows && now_ms() >= cluster.elected_ms) {
        leader.follows = false;
        reconciler_reset(leader.reconciler, now_ms());
    }
    if (!leader.follows) {
        reconciler_tick(leader.reconciler, now_ms());
    }
    later(TICK_MS, on_tick, NULL);
}

void coordinator_elect(void)
{
    bool commits = true;

    leader.follows = true;
    cluster.elected_ms = now_ms() + draw(ELECTION_MAX_MS);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        if (network_is_open(node)) {
            network_break(node, 0);
        }
    }
    while (cluster.proposals) {
        commits = commits && chance(70);
        proposal_decide(commits);
    }
    reconciler_reset(leader.reconciler, now_ms());
}

void coordinator_save(void)
{
    bytes_free(&cluster.saved);
    if (registry_snapshot(core.registry, &cluster.saved) != STATUS_OK) {
        violation("the state cannot be saved");
    }
    cluster.saved_era = cluster.era;
}

static void recover(void)
{
    struct command command = fixture_recovery(&core);

    command.recovered.era = ++cluster.era;
    command.recovered.lost = (struct lost_history){.since_s = now_s(), .end_era = cluster.era};
    leader.consensus.raft_id = era_floor(cluster.era);
    if (coordinator_commit(command)->verdict != REFUSAL_NONE) {
        violation("the recovery is refused: %s", core.outcome.detail);
    }
}

void coordinator_lose_history(enum history_loss loss)
{
    struct registry *restored;

    coordinator_elect();
    if (registry_restore(bytes_view(&cluster.saved), &restored) != STATUS_OK) {
        violation("the saved state cannot be restored");
        return;
    }
    registry_free(core.registry);
    core.registry = restored;
    /* The members of an earlier era are gone, so their state returns only by a recovery. */
    if (cluster.saved_era != cluster.era) {
        loss = LOSS_RECOVERY;
    }
    tally(loss == LOSS_RECOVERY ? TALLY_RECOVERY : TALLY_ROLLBACK);
    oracle_history_lost(loss);
    dates_history_lost();
    if (loss == LOSS_RECOVERY) {
        recover();
    } else if (loss == LOSS_SUSPECTED_ROLLBACK) {
        (void)coordinator_commit((struct command){.kind = COMMAND_ROLLBACK_SUSPECTED,
                                                  .rollback_suspected = {.term = 1}});
    }
}

/* --- the start and the end --- */

void coordinator_begin(void)
{
    const unsigned pool_percent = chance(25) ? 70 : 0;

    cluster = (struct cluster){0};
    fixture_start_guests(&core, NODE_COUNT);
    leader_start(&leader, &core, (struct leader_hooks){.propose = on_propose});
    leader.nodes = leader.reconciler->context->nodes = network_link();
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        const unsigned node = vm % NODE_COUNT;
        struct command launch = fixture_lasting_launch(&core, vm, node);

        /* A VM's disks lie in the pool if its node has one at the launch. */
        fixture_must(&core, fixture_storage(&core, node, chance(pool_percent) ? POOL_NAME : "", 0));
        launch.launch_authorized.request = launch_request();
        launch.launch_authorized.stays_stopped = true;
        launch.launch_authorized.policy.may_restart = chance(50);
        fixture_must(&core, launch);
    }
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        cluster.seen_ms[node] = now_ms();
    }
    coordinator_save();
    on_tick(NULL);
}

void coordinator_end(void)
{
    coordinator_elect();
    bytes_free(&cluster.saved);
    leader_stop(&leader);
}
