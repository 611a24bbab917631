#include "tcd/reconcile/fence/fencing.h"

#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>
#include <string.h>

enum {
    PROPOSE_AGAIN_MS = 1000,
    RESTART_PATIENCE_MS = 5000, /* with the others, for one whose commit is not heard of */
    RESTART_AGAIN_MS = 10000,
    RESTART_TRY_COUNT_MAX = 16,           /* after one commit; each try may look at all nodes */
    RESTART_REST_MS = 60000,              /* between two new starts of one VM, at first ... */
    RESTART_REST_MAX_MS = 60 * 60 * 1000, /* ... and at last */
    FENCE_MARGIN_MS = 10000, /* what the launcher takes from SIGSTOP to SIGKILL, and more */
};

struct fence_record {
    struct digest vm;
    uint64_t fence_since_ms; /* when this leader first saw that the owner has no lease */
    uint64_t fence_registration;
    uint64_t restart_at_ms; /* the earliest time for another automatic restart */
    struct backoff restart_backoff;
};

struct fencing {
    struct reconcile_context *context;
    struct key_release *keys;
    struct record_map *records;
    struct agenda restarts; /* VMs that wait until another one's restart is decided */
    uint64_t restarted_ms;  /* when the undecided restart began; 0 if there is none */
};

struct fencing *fencing_new(struct reconcile_context *context, struct key_release *keys)
{
    struct fencing *fencing = context_allocate(context, sizeof *fencing);

    *fencing = (struct fencing){.context = context, .keys = keys};
    fencing->records = record_map_new(context, RECORD_PER_VM, sizeof(struct fence_record), NULL);
    agenda_init(&fencing->restarts);
    return fencing;
}

void fencing_clear(struct fencing *fencing)
{
    agenda_clear(&fencing->restarts);
    fencing->restarted_ms = 0;
}

uint64_t fencing_delay_ms(const struct vm *vm, uint64_t lease_s)
{
    return (lease_s * 1000 + vm->policy.after_ms) * 21 / 20 + FENCE_MARGIN_MS;
}

/* Nothing can run there any more, counted from when this leader saw it first. */
static bool is_fenced(struct fencing *fencing, const struct vm *vm, const struct node *node)
{
    struct fence_record *record = record_map_get(fencing->records, &vm->id);

    if (record->fence_since_ms == 0 || record->fence_registration != node->registration.id) {
        record->fence_since_ms = fencing->context->now_ms;
        record->fence_registration = node->registration.id;
    }
    return fencing->context->now_ms - record->fence_since_ms >
           fencing_delay_ms(vm, node->registration.lease_s);
}

void fencing_fence(struct fencing *fencing, const struct vm *vm, const struct node *node)
{
    if (is_fenced(fencing, vm, node) &&
        throttle_allows(fencing->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
        context_propose(fencing->context, vm, node, &(struct command){.kind = COMMAND_VM_FENCED});
    }
}

/* The copy that the migration left behind may run where the customer's policy says so. */
void fencing_revert(struct fencing *fencing, const struct vm *vm, const struct node *peer)
{
    const struct registry *registry = context_registry(fencing->context);
    struct command command = {.kind = COMMAND_OWNERSHIP_REVERTED};

    if (context_reaches(fencing->context, peer) &&
        throttle_allows(fencing->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
        registry_rest_on_peer(peer, &command.rests);
        memcpy(command.vm.pseudonym, vm->peer_pseudonym, sizeof command.vm.pseudonym);
        context_propose(fencing->context, vm, registry_node(registry, vm->owner.node), &command);
    }
}

/* --- automatic restarts --- */

struct restart {
    struct fencing *fencing;
    struct digest vm;
    uint64_t node;
};

static void restart_tried(void *argument, enum status status)
{
    struct restart restart = *(struct restart *)argument;
    const struct registry *registry = context_registry(restart.fencing->context);
    const struct vm *vm = registry_vm(registry, &restart.vm);
    const struct node *node = registry_node(registry, restart.node);
    struct command command = {.kind = COMMAND_RESTART_AUTHORIZED};

    free(argument);
    if (status != STATUS_OK || !vm || !node) {
        restart.fencing->restarted_ms = 0;
        log_vm_failure("vm-not-restarted", &restart.vm, status, NULL);
        return;
    }
    entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
    context_propose(restart.fencing->context, vm, node, &command);
}

/* A suspension is no failure, so the resume neither waits nor delays a later restart. */
static bool is_first_resume(const struct vm *vm)
{
    return suspension_is_saved(vm) && !restarts_have_failed(vm);
}

static bool restart_may_begin(const struct fencing *fencing, const struct vm *vm,
                              const struct node *node)
{
    const struct fence_record *record = record_map_find(fencing->records, &vm->id);

    return (!record || fencing->context->now_ms >= record->restart_at_ms || is_first_resume(vm)) &&
           context_reaches(fencing->context, node);
}

bool fencing_is_restarting(const struct fencing *fencing, const struct vm *vm)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count =
        vm->state == VM_LOST ? pending_of_vm(context_registry(fencing->context), vm, pending) : 0;

    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == PENDING_RESTART) {
            return restart_may_begin(fencing, vm, pending[i].node);
        }
    }
    return false;
}

void fencing_restart(struct fencing *fencing, const struct vm *vm, const struct node *node)
{
    struct restart *restart;

    if (!restart_may_begin(fencing, vm, node)) {
        return;
    }
    if (fencing->restarted_ms != 0 &&
        fencing->context->now_ms - fencing->restarted_ms < RESTART_PATIENCE_MS) {
        agenda_add(&fencing->restarts, &vm->id, fencing->context->now_ms);
        return;
    }
    if (!throttle_allows(fencing->context, vm, THROTTLE_PROPOSAL, RESTART_AGAIN_MS)) {
        return;
    }
    restart = malloc(sizeof *restart);
    if (restart) {
        *restart = (struct restart){fencing, vm->id, node->id};
        fencing->restarted_ms = fencing->context->now_ms;
        key_release_try_ticket(fencing->keys, vm, restart_tried, restart);
    }
}

void fencing_restart_decided(struct fencing *fencing)
{
    fencing->restarted_ms = 0;
}

void fencing_back_off(struct fencing *fencing, const struct vm *vm)
{
    struct fence_record *record = record_map_get(fencing->records, &vm->id);

    if (is_first_resume(vm)) {
        return;
    }
    if (record->restart_at_ms == 0 ||
        fencing->context->now_ms > record->restart_at_ms + RESTART_REST_MAX_MS) {
        record->restart_backoff =
            (struct backoff){.base_ms = RESTART_REST_MS, .max_ms = RESTART_REST_MAX_MS};
    }
    record->restart_at_ms = fencing->context->now_ms + backoff_next_ms(&record->restart_backoff);
}

void fencing_restart_next(struct fencing *fencing)
{
    const struct agenda_pass pass = agenda_begin(&fencing->restarts, AGENDA_NEVER);
    struct digest id;

    for (unsigned i = 0; i < RESTART_TRY_COUNT_MAX && fencing->restarted_ms == 0 &&
                         agenda_pop(&fencing->restarts, pass, &id);
         i++) {
        context_visit(fencing->context, &id);
    }
}
