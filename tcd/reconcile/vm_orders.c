#include "tcd/reconcile/image/image_search.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/run_grant.h"
#include "lib/transport/timer.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/health/health.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/suspension.h"

#include "proto/node.pb-c.h"

#include <stdlib.h>
#include <string.h>

enum {
    ANSWER_TIMEOUT_MS = 30000, /* a node fetches the image before it answers */
    RESUME_PATIENCE_MS = 5000, /* until a granted VM that does not run is given its key again */
    REPEAT_MS = 2000,          /* grants, stops: until the state says that they were carried out */
    PROPOSE_AGAIN_MS = 1000,
    PROVE_AGAIN_MS = 5000,
    RESTART_PATIENCE_MS = 5000, /* with the others, for one whose commit is not heard of */
    RESTART_AGAIN_MS = 10000,
    RESTART_TRY_COUNT_MAX = 16,           /* after one commit; each try may look at all nodes */
    RESTART_REST_MS = 60000,              /* between two new starts of one VM, at first ... */
    RESTART_REST_MAX_MS = 60 * 60 * 1000, /* ... and at last */
    FENCE_MARGIN_MS = 10000, /* what the launcher takes from SIGSTOP to SIGKILL, and more */
    COMMAND_MESSAGE_SIZE_MAX =
        DISK_SLOT_COUNT * (1024 + DISK_ORIGIN_SIZE_MAX) + FIREWALL_TEXT_LENGTH_MAX, /* bytes */
};

static uint64_t visit(void *argument, const struct digest *id);
static void resend_grant(void *argument, const struct vm *vm);

enum status vm_orders_new(const struct vm_orders_config *config, struct vm_orders **ret_orders)
{
    struct vm_orders *orders = calloc(1, sizeof *orders);

    if (!orders) {
        return STATUS_NO_MEMORY;
    }
    orders->config = *config;
    TABLE_INIT(&orders->table, struct order_state, vm);
    TABLE_INIT(&orders->disks, struct disk_news, disk);
    TABLE_INIT(&orders->unknown, struct unknown_vm, copy);
    schedule_init(&orders->schedule,
                  &(struct schedule_callbacks){visit, resend_grant, config->now_ms, orders});
    agenda_init(&orders->notes);
    agenda_init(&orders->restarts);
    vm_hosts_init(orders);
    vm_search_init(orders);
    *ret_orders = orders;
    return STATUS_OK;
}

/* status: for who waits. */
static void state_free(struct order_state *state, enum status status)
{
    bytes_free(&state->measurement);
    bytes_free(&state->leaf);
    free(state->inclusion);
    bytes_free(&state->guest.last_words);
    free(state->guest.disks);
    vm_health_free(state->health, status);
    free(state->sightings);
    free(state->transfer);
    free(state);
}

static void clear(struct vm_orders *orders, enum status status)
{
    struct order_state *state;
    size_t cursor = 0;

    while ((state = table_next(&orders->table, &cursor))) {
        state_free(table_remove(&orders->table, &state->vm), status);
    }
    vm_disks_clear(orders);
    agenda_clear(&orders->restarts);
    schedule_clear(&orders->schedule);
}

void vm_orders_free(struct vm_orders *orders)
{
    if (orders) {
        clear(orders, STATUS_BUSY);
        vm_unknown_clear(orders);
        table_free(&orders->unknown);
        vm_hosts_clear(orders, STATUS_BUSY);
        image_search_clear(orders, STATUS_BUSY);
        vm_search_clear(orders);
        table_free(&orders->table);
        table_free(&orders->disks);
        table_free(&orders->hosts);
        table_free(&orders->shown);
        free(orders);
    }
}

void vm_orders_restart(struct vm_orders *orders, uint64_t now_ms)
{
    clear(orders, STATUS_NOT_LEADER);
    vm_unknown_clear(orders);
    vm_hosts_clear(orders, STATUS_NOT_LEADER);
    image_search_clear(orders, STATUS_NOT_LEADER);
    vm_search_clear(orders);
    orders->restarted_ms = 0;
    orders->now_ms = now_ms;
}

struct order_state *vm_orders_state(struct vm_orders *orders, const struct digest *vm)
{
    struct order_state *state = table_find(&orders->table, vm);

    if (!state) {
        state = calloc(1, sizeof *state);
        ASSERT(state);
        state->vm = *vm;
        table_insert(&orders->table, state);
    }
    schedule_visit(&orders->schedule, vm, orders->now_ms);
    return state;
}

void vm_orders_log_failure(const char *event, const struct digest *vm, enum status status,
                           const struct refusal *refusal)
{
    log_event(LOG_WARNING, event, "vm=%s reason=%s detail=\"%s\"", hex_short(digest_view(vm)).text,
              refusal && status == STATUS_REFUSED ? refusal_name(refusal->code)
                                                  : status_text(status),
              refusal ? refusal->detail : "");
}

/* --- proposals --- */

struct vm_proposal {
    struct vm_orders *orders;
    struct digest vm;
    enum command_kind kind;
};

static void send_grant(struct vm_orders *orders, const struct vm *vm, const struct node *node);
static void restart_next(struct vm_orders *orders);

/* To whom KEY_REISSUED released the key, and what for, the state says. */
static enum order_purpose reissue_purpose(const struct vm *vm)
{
    if (vm->state == VM_MIGRATING) {
        return ORDER_MIGRATE;
    }
    return vm->state == VM_LAUNCHING ? ORDER_LAUNCH : ORDER_READOPT;
}

/* A VM that breaks the nodes on which it runs is not to take one after the other along. */
static void restart_rest(const struct vm_orders *orders, struct order_state *state)
{
    if (state->restart_at_ms == 0 || orders->now_ms > state->restart_at_ms + RESTART_REST_MAX_MS) {
        state->restart_backoff =
            (struct backoff){.base_ms = RESTART_REST_MS, .max_ms = RESTART_REST_MAX_MS};
    }
    state->restart_at_ms = orders->now_ms + backoff_next_ms(&state->restart_backoff);
}

static void proposal_applied(void *argument, enum status status, const struct outcome *outcome)
{
    struct vm_proposal proposal = *(struct vm_proposal *)argument;
    const struct registry *registry = vm_orders_registry(proposal.orders);
    const struct vm *vm = registry_vm(registry, &proposal.vm);
    struct order_state *state;

    free(argument);
    if (proposal.kind == COMMAND_RESTART_AUTHORIZED) {
        proposal.orders->restarted_ms = 0;
    }
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE || !vm) {
        log_event(LOG_INFO, "vm-command-refused", "vm=%s kind=%s reason=\"%s\"",
                  hex_short(digest_view(&proposal.vm)).text, command_kind_name(proposal.kind),
                  outcome ? refusal_name(outcome->verdict) : status_text(status));
        return;
    }
    /* This only records a fact, so the grant that is on its way must not be sent again. */
    if (proposal.kind == COMMAND_VM_CPU_REPORTED) {
        return;
    }
    state = vm_orders_state(proposal.orders, &proposal.vm);
    /* Whatever is to be decided now has not been proposed yet, and nobody was told of it. */
    state->proposed_ms = 0;
    if (proposal.kind != COMMAND_MIGRATION_REPORTED) {
        state->told_ms = state->told_peer_ms = 0;
    }
    if (proposal.kind == COMMAND_KEY_REISSUED) {
        vm_orders_release(proposal.orders, &proposal.vm, reissue_purpose(vm));
    } else if (proposal.kind == COMMAND_MIGRATION_AUTHORIZED) {
        vm_orders_release(proposal.orders, &proposal.vm, ORDER_MIGRATE);
    } else if (proposal.kind == COMMAND_RESTART_AUTHORIZED) {
        log_event(LOG_NOTICE, "vm-restarted", "vm=%s generation=%llu detail=\"%s\"",
                  hex_short(digest_view(&vm->id)).text, (unsigned long long)vm->generation,
                  vm->detail);
        if (!suspension_is_saved(vm)) {
            restart_rest(proposal.orders, state);
        }
        vm_orders_release(proposal.orders, &proposal.vm, ORDER_LAUNCH);
        restart_next(proposal.orders);
    } else if (proposal.kind == COMMAND_VM_READOPTED ||
               proposal.kind == COMMAND_OWNERSHIP_REVERTED) {
        vm_orders_release(proposal.orders, &proposal.vm, ORDER_READOPT);
    } else if (proposal.kind == COMMAND_GRANT_ISSUED) {
        if (vm->state != VM_LAUNCHING) {
            vm_migrations_tell(proposal.orders, vm);
            send_grant(proposal.orders, vm, registry_node(registry, vm->owner.node));
            state->told_ms = proposal.orders->config.now_ms();
        }
    } else if (proposal.kind == COMMAND_MIGRATION_DONE ||
               proposal.kind == COMMAND_MIGRATION_ABORTED) {
        vm_migrations_tell(proposal.orders, vm);
    } else if (proposal.kind == COMMAND_SNAPSHOT_TAKEN || proposal.kind == COMMAND_DISK_TIDIED) {
        vm_labels_send(proposal.orders, vm, snapshots_holder(registry, &vm->disk, vm->owner.node));
    }
    vm_orders_look(proposal.orders, &proposal.vm);
}

void vm_orders_propose_on(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                          struct command *command)
{
    struct vm_proposal *proposal = malloc(sizeof *proposal);

    if (!proposal) {
        return;
    }
    *proposal = (struct vm_proposal){orders, vm->id, command->kind};
    registry_rest(vm_orders_registry(orders), &command->rests);
    registry_rest_on_node(node, &command->rests);
    command->rests.generation = vm->generation;
    consensus_propose(orders->config.consensus, command, proposal_applied, proposal);
}

void vm_orders_propose(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       struct command *command)
{
    command->vm.vm = vm->id;
    vm_orders_propose_on(orders, vm, node, command);
}

/* --- grants and commands --- */

static void send_grant(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    struct signer signer = keyring_signer(orders->config.keyring);
    /* No longer than is waited for when the node is lost: a manifest may have made leases longer
     * since it was renewed. */
    uint64_t lease_s = registry_perimeter(vm_orders_registry(orders))->lease_s;
    struct run_grant grant = {
        .vm = vm->id,
        .generation = vm->generation,
        .registration = node->registration.id,
        .deadline_ms =
            (lease_s < node->registration.lease_s ? lease_s : node->registration.lease_s) * 1000 +
            vm->policy.after_ms,
        .action = vm->policy.on_lost_lease,
    };
    OWN(bytes) struct bytes bytes = {0};
    enum status status =
        run_grant_make(&grant, authority_scope(orders->config.keyring->authority), &signer, &bytes);

    /* No guest runs before its store knows as which writer. */
    if (status == STATUS_OK && vm_disk_lasts(vm)) {
        status = vm_disks_tell_all(orders, vm, node);
    }
    if (status == STATUS_OK) {
        status = node_link_send(&orders->config.nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__RUN_GRANT, bytes_view(&bytes));
    }
    if (status != STATUS_OK) {
        vm_orders_log_failure("grant-not-sent", &vm->id, status, NULL);
    }
}

static bool may_run_on(const struct vm *vm, const struct node *node)
{
    return node && node->standing == NODE_GOOD && node->registration.live &&
           vm->owner.registration == node->registration.id && !health_holds(vm) &&
           !(vm->stop_requested && pending_stop_grace_ms(vm, node) == 0);
}

/* The state may have changed since the node reconnected, so everything is checked here. */
static void resend_grant(void *argument, const struct vm *vm)
{
    struct vm_orders *orders = argument;
    const struct node *node = registry_node(vm_orders_registry(orders), vm->owner.node);

    if (may_run_on(vm, node) && vm->granted_generation == vm->generation &&
        (vm->state == VM_RUNNING || vm->state == VM_RESUMING) &&
        node_link_reaches(&orders->config.nodes, node->registration.id)) {
        vm_migrations_tell(orders, vm);
        send_grant(orders, vm, node);
    }
}

void vm_orders_resumed(struct vm_orders *orders, const struct node *node)
{
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_node_vm_next(vm_orders_registry(orders), node->id, &cursor))) {
        if (!may_run_on(vm, node) || vm_has_ended(vm)) {
            continue;
        }
        if (vm->state == VM_LAUNCHING) {
            vm_orders_state(orders, &vm->id)->released_generation = 0;
        } else {
            schedule_resend(&orders->schedule, vm);
        }
    }
}

enum status vm_orders_send_command(struct vm_orders *orders, const struct digest *vm,
                                   const struct node *node, Tccp__VmCommand *message)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    message->vm = protobuf_data(digest_view(vm));
    status = protobuf_pack(&message->base, COMMAND_MESSAGE_SIZE_MAX, &bytes);
    if (status == STATUS_OK) {
        status = node_link_send(&orders->config.nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__VM_COMMAND, bytes_view(&bytes));
    }
    if (status != STATUS_OK) {
        vm_orders_log_failure("command-not-sent", vm, status, NULL);
    }
    return status;
}

void vm_orders_command(struct vm_orders *orders, const struct digest *vm, uint64_t generation,
                       const struct node *node, Tccp__VmAction action)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.generation = generation;
    message.action = action;
    (void)vm_orders_send_command(orders, vm, node, &message);
}

bool vm_orders_is_due(const struct vm_orders *orders, uint64_t *last_ms, uint64_t interval_ms)
{
    if (*last_ms != 0 && orders->now_ms - *last_ms < interval_ms) {
        return false;
    }
    *last_ms = orders->now_ms;
    return true;
}

bool vm_orders_is_due_for(const struct vm_orders *orders, uint64_t generation,
                          struct told_number *told, uint64_t number, uint64_t interval_ms)
{
    if (told->number != number || told->generation != generation) {
        *told = (struct told_number){.number = number, .generation = generation};
    }
    return vm_orders_is_due(orders, &told->at_ms, interval_ms);
}

/* When this leader first saw the VM at its present generation. */
static uint64_t generation_since(struct order_state *state, const struct vm *vm, uint64_t now_ms)
{
    if (state->generation != vm->generation) {
        state->generation = vm->generation;
        state->generation_since_ms = now_ms;
    }
    return state->generation_since_ms;
}

uint64_t vm_orders_fence_ms(const struct vm *vm, uint64_t lease_s)
{
    return (lease_s * 1000 + vm->policy.after_ms) * 21 / 20 + FENCE_MARGIN_MS;
}

/* Nothing can run there any more, counted from when this leader saw it first. */
static bool is_fenced(struct vm_orders *orders, struct order_state *state, const struct vm *vm,
                      const struct node *node)
{
    if (state->fence_since_ms == 0 || state->fence_registration != node->registration.id) {
        state->fence_since_ms = orders->now_ms;
        state->fence_registration = node->registration.id;
    }
    return orders->now_ms - state->fence_since_ms >
           vm_orders_fence_ms(vm, node->registration.lease_s);
}

/* The copy that the migration left behind may run where the customer's policy says so. */
static void propose_revert(struct vm_orders *orders, const struct vm *vm, const struct node *peer)
{
    const struct registry *registry = vm_orders_registry(orders);
    struct command command = {.kind = COMMAND_OWNERSHIP_REVERTED};

    registry_rest_on_peer(peer, &command.rests);
    memcpy(command.vm.pseudonym, vm->peer_pseudonym, sizeof command.vm.pseudonym);
    vm_orders_propose(orders, vm, registry_node(registry, vm->owner.node), &command);
}

struct restart {
    struct vm_orders *orders;
    struct digest vm;
    uint64_t node;
};

static void restart_tried(void *argument, enum status status)
{
    struct restart restart = *(struct restart *)argument;
    const struct registry *registry = vm_orders_registry(restart.orders);
    const struct vm *vm = registry_vm(registry, &restart.vm);
    const struct node *node = registry_node(registry, restart.node);
    struct command command = {.kind = COMMAND_RESTART_AUTHORIZED};

    free(argument);
    if (status != STATUS_OK || !vm || !node) {
        restart.orders->restarted_ms = 0;
        vm_orders_log_failure("vm-not-restarted", &restart.vm, status, NULL);
        return;
    }
    entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
    vm_orders_propose(restart.orders, vm, node, &command);
}

static bool restart_may_begin(const struct vm_orders *orders, const struct vm *vm,
                              const struct node *node)
{
    const struct order_state *state = table_find(&orders->table, &vm->id);

    return (!state || orders->now_ms >= state->restart_at_ms || suspension_is_saved(vm)) &&
           node_link_reaches(&orders->config.nodes, node->registration.id);
}

bool vm_orders_is_restarting(const struct vm_orders *orders, const struct vm *vm)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count =
        vm->state == VM_LOST ? pending_of_vm(vm_orders_registry(orders), vm, pending) : 0;

    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == PENDING_RESTART) {
            return restart_may_begin(orders, vm, pending[i].node);
        }
    }
    return false;
}

/* One after the other: where the next one goes depends on where this one went. */
static void restart(struct vm_orders *orders, struct order_state *state, const struct vm *vm,
                    const struct node *node)
{
    struct restart *restart;

    if (!restart_may_begin(orders, vm, node)) {
        return;
    }
    if (orders->restarted_ms != 0 && orders->now_ms - orders->restarted_ms < RESTART_PATIENCE_MS) {
        agenda_add(&orders->restarts, &vm->id, orders->now_ms);
        return;
    }
    if (!vm_orders_is_due(orders, &state->proposed_ms, RESTART_AGAIN_MS)) {
        return;
    }
    restart = malloc(sizeof *restart);
    if (restart) {
        *restart = (struct restart){orders, vm->id, node->id};
        orders->restarted_ms = orders->now_ms;
        vm_orders_try_ticket(orders, vm, restart_tried, restart);
    }
}

static void carry_out(struct vm_orders *orders, const struct pending *pending)
{
    const struct vm *vm = pending->vm;
    const struct node *node = pending->node;
    struct order_state *state = vm_orders_state(orders, &vm->id);

    switch (pending->kind) {
    case PENDING_GRANT:
        if (vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
            vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_GRANT_ISSUED});
        }
        break;
    case PENDING_LAUNCH:
        /* The order first: a node that has a grant for what it was never told of says that it is
         * lost. */
        if (state->released_generation != vm->generation ||
            orders->now_ms - state->sent_ms > ANSWER_TIMEOUT_MS) {
            if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
                vm_orders_is_due(orders, &state->sent_ms, REPEAT_MS)) {
                vm_orders_propose(orders, vm, node,
                                  &(struct command){.kind = COMMAND_KEY_REISSUED});
            }
        } else if (vm->granted_generation == vm->generation &&
                   vm_orders_is_due(orders, &state->told_ms, REPEAT_MS)) {
            send_grant(orders, vm, node);
        }
        break;
    case PENDING_RESUME:
        if (vm_orders_is_due(orders, &state->told_ms, REPEAT_MS)) {
            vm_migrations_tell(orders, vm);
            send_grant(orders, vm, node);
        }
        /* Its agent may have no key: it was restarted, and the order that readopted the VM was
         * lost on its way. */
        if (orders->now_ms - generation_since(state, vm, orders->now_ms) > RESUME_PATIENCE_MS &&
            node_link_reaches(&orders->config.nodes, node->registration.id) &&
            vm_orders_is_due(orders, &state->sent_ms, ANSWER_TIMEOUT_MS)) {
            vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_KEY_REISSUED});
        }
        break;
    case PENDING_FENCE:
        if (is_fenced(orders, state, vm, node) &&
            vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
            vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_VM_FENCED});
        }
        break;
    case PENDING_REVERT:
        if (node_link_reaches(&orders->config.nodes, node->registration.id) &&
            vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
            propose_revert(orders, vm, node);
        }
        break;
    case PENDING_STOP:
        vm_guests_stop(orders, vm, node);
        break;
    case PENDING_SUSPEND:
        vm_guests_suspend(orders, vm, node);
        break;
    case PENDING_DESTROY:
        if (vm_orders_is_due(orders, &state->told_ms, REPEAT_MS)) {
            vm_orders_command(orders, &vm->id, vm->generation, node,
                              TCCP__VM_ACTION__VM_ACTION_DESTROY);
        }
        break;
    case PENDING_WITHDRAW:
        if (vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
            vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_GRANT_WITHDRAWN});
        }
        break;
    case PENDING_PAUSE:
        if (state->paused_generation != vm->generation &&
            vm_orders_is_due(orders, &state->told_ms, REPEAT_MS)) {
            vm_orders_command(orders, &vm->id, vm->generation, node,
                              TCCP__VM_ACTION__VM_ACTION_PAUSE);
        }
        break;
    case PENDING_EVACUATE:
        vm_migrations_evacuate(orders, state, vm, node);
        break;
    case PENDING_RESTART:
        restart(orders, state, vm, node);
        break;
    case PENDING_ERASE:
        vm_disks_erase(orders, pending->disk, node);
        break;
    case PENDING_SNAPSHOT:
        vm_snapshots_take(orders, pending->disk, node);
        break;
    case PENDING_ASSIGN:
        vm_snapshots_assign(orders, pending->disk, node);
        break;
    case PENDING_TIDY:
        vm_snapshots_tidy(orders, pending->disk, node);
        break;
    case PENDING_READOPT:
        vm_reports_readopt(orders, vm, node);
        break;
    case PENDING_KIND_COUNT:
        break;
    case PENDING_TICKET_SOURCE:
    case PENDING_TICKET_DESTINATION:
    case PENDING_DONE:
    case PENDING_ABORT:
        vm_migrations_carry_out(orders, state, pending);
        break;
    }
}

/* Is there anything about this VM that the node at this place has yet to hear, or to be heard of?
 */
static bool is_unfinished(const struct vm_orders *orders, const struct vm *vm)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct order_state *state = table_find(&orders->table, &vm->id);
    struct pending pending[PENDING_COUNT_MAX];
    size_t count;

    if (vm->state == VM_MIGRATING || (vm->state == VM_RESUMING && vm->last_migration != 0)) {
        return true;
    }
    /* The answer does not depend on the search: a running VM is either evacuated or paused. */
    if (vm->peer.node == 0 && pending_seeks_place(registry, vm)) {
        return vm->state == VM_RUNNING;
    }
    count = pending_of_vm(registry, vm, pending);
    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == PENDING_STOP || pending[i].kind == PENDING_WITHDRAW ||
            pending[i].kind == PENDING_EVACUATE || pending[i].kind == PENDING_DESTROY ||
            (pending[i].kind == PENDING_PAUSE &&
             (!state || state->paused_generation != vm->generation))) {
            return true;
        }
    }
    return false;
}

/* After a suspected rollback, a new proof shows that the guest still runs, so that its next
 * suspension needs no consent. Each leader asks once. Returns true while it has yet to ask. */
static bool confirm_run(struct vm_orders *orders, const struct vm *vm)
{
    const struct order_state *state = table_find(&orders->table, &vm->id);

    if (vm->suspension.doubt != DOUBT_LAST_RUN || vm->state != VM_RUNNING ||
        (state && state->sent_ms != 0)) {
        return false;
    }
    vm_orders_prove(orders, vm);
    return true;
}

/* Returns when the VM is due again. */
static uint64_t look_at(struct vm_orders *orders, const struct vm *vm)
{
    struct pending pending[PENDING_COUNT_MAX];
    size_t count = pending_of_vm(vm_orders_registry(orders), vm, pending);
    bool is_busy = count > 0;
    uint64_t health_due_ms;

    for (size_t i = 0; i < count; i++) {
        carry_out(orders, &pending[i]);
    }
    is_busy |= vm_guests_look(orders, vm);
    health_due_ms = vm_health_look(orders, vm);
    is_busy |= vm_search_look(orders, vm);
    is_busy |= confirm_run(orders, vm);
    return is_busy ? orders->now_ms : health_due_ms;
}

void vm_orders_look(struct vm_orders *orders, const struct digest *vm_id)
{
    const struct vm *vm = registry_vm(vm_orders_registry(orders), vm_id);

    orders->now_ms = orders->config.now_ms();
    if (vm && consensus_leads(orders->config.consensus)) {
        schedule_visit(&orders->schedule, &vm->id, look_at(orders, vm));
    }
}

static void restart_next(struct vm_orders *orders)
{
    const struct agenda_pass pass = agenda_begin(&orders->restarts, AGENDA_NEVER);
    struct digest id;

    for (unsigned i = 0; i < RESTART_TRY_COUNT_MAX && orders->restarted_ms == 0 &&
                         agenda_pop(&orders->restarts, pass, &id);
         i++) {
        vm_orders_look(orders, &id);
    }
}

static uint64_t visit(void *argument, const struct digest *id)
{
    struct vm_orders *orders = argument;
    const struct vm *vm = registry_vm(vm_orders_registry(orders), id);
    const uint64_t due_ms = vm ? look_at(orders, vm) : AGENDA_NEVER;
    struct order_state *state;

    if ((!vm || vm_disks_is_gone(&vm->disk)) && (state = table_remove(&orders->table, id))) {
        state_free(state, STATUS_REFUSED);
    }
    vm_disks_look(orders, id);
    return due_ms;
}

void vm_orders_tick(struct vm_orders *orders, uint64_t now_ms)
{
    orders->now_ms = now_ms;
    vm_search_tick(orders);
    schedule_tick(&orders->schedule, vm_orders_registry(orders), now_ms);
    vm_disks_tick(orders);
    vm_hosts_tick(orders);
    image_search_tick(orders);
}

bool vm_orders_obliges(const struct vm_orders *orders, uint64_t registration)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct node *node = registry_node_by_registration(registry, registration);
    const struct vm *vm;
    size_t cursor = 0;

    if (!node || node->standing == NODE_GOOD || !node->registration.live) {
        return false;
    }
    while ((vm = registry_node_vm_next(registry, node->id, &cursor))) {
        if ((vm->owner.registration == registration || vm->peer.registration == registration) &&
            is_unfinished(orders, vm)) {
            return true;
        }
    }
    return false;
}

void vm_orders_prove(struct vm_orders *orders, const struct vm *vm)
{
    const struct node *node = registry_node(vm_orders_registry(orders), vm->owner.node);
    struct order_state *state = vm_orders_state(orders, &vm->id);

    /* With the key comes what the proof is made of. */
    orders->now_ms = orders->config.now_ms();
    if (vm->state == VM_RUNNING && node && node->registration.id == vm->owner.registration &&
        node_link_reaches(&orders->config.nodes, node->registration.id) &&
        vm_orders_is_due(orders, &state->sent_ms, PROVE_AGAIN_MS)) {
        vm_orders_propose(orders, vm, node, &(struct command){.kind = COMMAND_KEY_REISSUED});
    }
}
