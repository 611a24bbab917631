#include "tcd/reconcile/inventory/rollback_claims.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/wire/signed_message.h"
#include "tcd/core/vm/forgotten_runs.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/reconcile/base/record_map.h"

#include "proto/vm.pb-c.h"

#include <stdlib.h>

enum {
    PROPOSE_AGAIN_MS = 1000,
    REPEAT_MS = 2000,
    RIVAL_PATIENCE_MS = 10000, /* A node reports its ended VMs as soon as it is connected. */
    SHUTDOWN_GRACE_MS = 60000,
};

struct claim {
    uint64_t registration;
    struct recalled_run run;
    bool is_stopping; /* The instance is being shut down, and counts as ended. */
    uint64_t proposed_ms, commanded_ms;
    uint64_t rival_since_ms; /* since when the VM has run on another, connected node; or 0 */
};

struct claim_record {
    struct digest vm;
    bool is_superseded; /* This leader has stopped the VM, restored it, or let it run. */
    size_t count;
    struct claim *claims; /* one for each registration */
};

struct rollback_claims {
    struct reconcile_context *context;
    struct listed_copies *copies;
    struct record_map *records;
    bool has_suspected; /* This leader has recorded a suspicion. */
    uint64_t suspected_ms;
};

static void record_finalize(void *record, UNUSED enum status status)
{
    free(((struct claim_record *)record)->claims);
}

struct rollback_claims *rollback_claims_new(struct reconcile_context *context,
                                            struct listed_copies *copies)
{
    struct rollback_claims *claims = context_allocate(context, sizeof *claims);

    *claims = (struct rollback_claims){.context = context, .copies = copies};
    claims->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct claim_record), record_finalize);
    return claims;
}

void rollback_claims_clear(struct rollback_claims *claims)
{
    claims->has_suspected = false;
}

void rollback_claims_applied(struct rollback_claims *claims, const struct command *command)
{
    if (command->kind == COMMAND_ROLLBACK_SUSPECTED) {
        claims->has_suspected = true;
    } else if (command->kind == COMMAND_VM_STOP_REQUESTED ||
               command->kind == COMMAND_SNAPSHOT_RESTORED ||
               command->kind == COMMAND_IN_PLACE_REQUESTED ||
               command->kind == COMMAND_GRANT_ISSUED) {
        struct claim_record *record = record_map_get(claims->records, &command->vm.vm);

        record->is_superseded = true;
    }
}

/* --- from the nodes --- */

static void claim_store(struct rollback_claims *claims, const struct vm *vm,
                        const struct node *node, struct recalled_run run)
{
    struct claim_record *record = record_map_get(claims->records, &vm->id);
    size_t at = 0;

    while (at < record->count && record->claims[at].registration != node->registration.id) {
        at++;
    }
    if (at < record->count && run.generation < record->claims[at].run.generation) {
        return;
    }
    if (at == record->count) {
        record->claims = reallocarray(record->claims, ++record->count, sizeof *record->claims);
        ASSERT(record->claims);
        record->claims[at].proposed_ms = 0;
    }
    run.precedes_start = vm_has_ended(vm) || vm->owner.node != node->id;
    record->claims[at] = (struct claim){.registration = node->registration.id,
                                        .run = run,
                                        .proposed_ms = record->claims[at].proposed_ms};
}

/* Returns the generation of the instance's grant if that is genuine and forgotten, or else 0. */
static uint64_t grant_verify(const struct reconcile_context *context, const struct vm *vm,
                             const Tccp__VmHistory *history)
{
    const struct authority *authority = context->keyring->authority;
    OWN(public_key) struct public_key *tc_sign = NULL;
    OWN(bytes) struct bytes document = {0};
    OWN(message) Tccp__RunGrant *grant = NULL;

    /* Nearly all grants are known, and need no signature check. */
    if (!history || !forgotten_grant(context_registry(context), vm, history->grant_generation) ||
        public_key_parse(authority_tc_sign_public(authority), &tc_sign) != STATUS_OK ||
        signed_message_check(SIGNED_RUN_GRANT, protobuf_view(history->grant),
                             authority_scope(authority), tc_sign, &document, NULL) != STATUS_OK) {
        return 0;
    }
    /* It may be for any registration, because the lost history may have given out that too. */
    grant = (Tccp__RunGrant *)protobuf_unpack(&tccp__run_grant__descriptor, bytes_view(&document),
                                              document.size);
    return grant && view_equal(protobuf_view(grant->vm), digest_view(&vm->id)) &&
                   grant->generation == history->grant_generation
               ? grant->generation
               : 0;
}

bool rollback_claims_add_instance(struct rollback_claims *claims, const struct vm *vm,
                                  const struct node *node, const Tccp__VmCopy *copy)
{
    const Tccp__VmHistory *history = copy->history;
    struct recalled_run run = {.runs = true, .generation = copy->generation};

    /* The source of a migration is frozen, and may be behind its disk. */
    if (history && history->handed_on) {
        return false;
    }
    run.grant_generation = grant_verify(claims->context, vm, history);
    if (run.grant_generation == 0 &&
        !forgotten_generation(context_registry(claims->context), vm, run.generation)) {
        return false;
    }
    if (history) {
        run.start_generation = history->start_generation;
        run.vcpu_count = history->vcpu_count;
        run.memory_size = history->memory_size;
    }
    log_event(LOG_WARNING, "vm-run-forgotten", "vm=%s node=%s",
              hex_short(digest_view(&vm->id)).text, node->name.text);
    claim_store(claims, vm, node, run);
    return true;
}

void rollback_claims_add_end(struct rollback_claims *claims, const struct vm *vm,
                             const struct node *node, uint64_t generation)
{
    const struct claim_record *record = record_map_find(claims->records, &vm->id);

    /* The end also replaces an instance that the node has claimed before. */
    if ((record && record->count > 0) ||
        forgotten_generation(context_registry(claims->context), vm, generation)) {
        claim_store(claims, vm, node, (struct recalled_run){.generation = generation});
    }
}

/* --- decisions --- */

static void ignore_outcome(UNUSED void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
}

/* Ordinary members do not notice a rollback by themselves. */
static void suspicion_propose(struct rollback_claims *claims)
{
    struct command command = {.kind = COMMAND_ROLLBACK_SUSPECTED};

    if (context_is_due(claims->context, &claims->suspected_ms, PROPOSE_AGAIN_MS)) {
        consensus_propose(claims->context->consensus, &command, ignore_outcome, NULL);
    }
}

static bool has_rival(const struct reconcile_context *context, const struct vm *vm,
                      struct claim *claim)
{
    const struct node *owner = registry_node(context_registry(context), vm->owner.node);

    if (vm_has_ended(vm) || owner->registration.id == claim->registration ||
        owner->registration.id != vm->owner.registration || !context_reaches(context, owner)) {
        claim->rival_since_ms = 0;
        return false;
    }
    if (claim->rival_since_ms == 0) {
        claim->rival_since_ms = context->now_ms;
    }
    return context->now_ms - claim->rival_since_ms > RIVAL_PATIENCE_MS;
}

static void instance_shut_down(struct reconcile_context *context, const struct vm *vm,
                               const struct node *node, struct claim *claim)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = TCCP__VM_ACTION__VM_ACTION_STOP;
    message.generation = claim->run.generation;
    message.grace_ms = SHUTDOWN_GRACE_MS;
    if (context_reaches(context, node) &&
        context_is_due(context, &claim->commanded_ms, REPEAT_MS)) {
        (void)context_send_command(context, &vm->id, node, &message);
    }
}

/* An instance on the VM's own node can also continue without a forgotten grant, unless the VM is
 * stopped, or is to start again after a stop or a restore. */
static bool may_continue(const struct vm *vm, const struct node *node,
                         const struct recalled_run *run, bool is_superseded)
{
    if (placement_allows(node, &vm->policy) != REFUSAL_NONE) {
        return false;
    }
    if (vm->owner.node != node->id) {
        return run->grant_generation != 0 && !is_superseded && forgotten_run_fits(vm, node);
    }
    if (is_superseded) {
        return vm->state != VM_STOPPED && vm->state != VM_LAUNCHING;
    }
    return run->grant_generation != 0 || vm->state != VM_STOPPED;
}

enum claim_step { CLAIM_DROP, CLAIM_REST, CLAIM_WAIT, CLAIM_PROPOSE };

static enum claim_step claim_advance(struct rollback_claims *claims, const struct vm *vm,
                                     const struct node *node, struct claim *claim,
                                     bool is_superseded)
{
    const struct registry *registry = context_registry(claims->context);
    const bool is_home = vm->owner.node == node->id;
    struct recalled_run *run = &claim->run;

    if (!forgotten_grant(registry, vm, run->grant_generation)) {
        run->grant_generation = 0;
        if (!forgotten_run(registry, vm, run)) {
            return CLAIM_DROP;
        }
    } else if (!claims->has_suspected || rollback_suspected_s(registry, &vm->disk) == 0) {
        suspicion_propose(claims);
        return CLAIM_WAIT;
    }
    if (run->runs &&
        (!may_continue(vm, node, run, is_superseded) || has_rival(claims->context, vm, claim))) {
        claim->is_stopping = true;
        run->runs = false;
        run->grant_generation = 0;
    }
    if (claim->is_stopping) {
        instance_shut_down(claims->context, vm, node, claim);
    }
    if (run->runs) {
        return is_home || vm_has_ended(vm) ? CLAIM_PROPOSE : CLAIM_WAIT;
    }
    if (is_home && !vm_has_ended(vm)) {
        return CLAIM_PROPOSE;
    }
    return claim->is_stopping ? CLAIM_WAIT : CLAIM_REST;
}

bool rollback_claims_reconcile(struct rollback_claims *claims, const struct vm *vm)
{
    struct reconcile_context *context = claims->context;
    struct claim_record *record = record_map_find(claims->records, &vm->id);
    bool is_busy = false;

    for (size_t i = record ? record->count : 0; i-- > 0;) {
        struct claim *claim = &record->claims[i];
        const struct claim former = *claim;
        const struct node *node =
            registry_node_by_registration(context_registry(context), claim->registration);
        const bool is_live = node && node->registration.live;
        const enum claim_step step =
            is_live ? claim_advance(claims, vm, node, claim, record->is_superseded) : CLAIM_DROP;

        is_busy |= step != CLAIM_REST;
        /* Both of these can visit the VM again, and change the record. */
        if (step == CLAIM_DROP) {
            *claim = record->claims[--record->count];
            if (is_live && (former.run.runs || former.is_stopping)) {
                (void)listed_copies_handle(claims->copies, &vm->id, node, former.run.generation);
            }
            break;
        }
        if (step == CLAIM_PROPOSE &&
            context_is_due(context, &claim->proposed_ms, PROPOSE_AGAIN_MS)) {
            struct command command = {.kind = COMMAND_VM_RUN_RECALLED, .vm.run = claim->run};

            entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
            context_propose(context, vm, node, &command);
            break;
        }
    }
    return is_busy;
}
