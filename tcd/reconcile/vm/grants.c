#include "tcd/reconcile/vm/grants.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/vm/run_grant.h"
#include "tcd/core/health/health.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/pending.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/disk/disk_commands.h"
#include "tcd/reconcile/migration/migrations.h"

enum {
    ANSWER_TIMEOUT_MS = 30000, /* a node fetches the image before it answers */
    RESUME_PATIENCE_MS = 5000, /* until a granted VM that does not run is given its key again */
    REPEAT_MS = 2000,          /* for grants and commands, until they have been carried out */
    PROPOSE_AGAIN_MS = 1000,
};

struct grant_record {
    struct digest vm;
    uint64_t generation, generation_since_ms; /* when this leader first saw the VM resume at it */
    uint64_t paused_generation;               /* at which its node has reported it paused */
};

struct grants {
    struct reconcile_context *context;
    struct key_release *keys;
    struct record_map *records;
};

struct grants *grants_new(struct reconcile_context *context, struct key_release *keys)
{
    struct grants *grants = context_allocate(context, sizeof *grants);

    *grants = (struct grants){.context = context, .keys = keys};
    grants->records = record_map_new(context, RECORD_PER_VM, sizeof(struct grant_record), NULL);
    return grants;
}

static struct grant_record *record_get(struct grants *grants, const struct digest *vm)
{
    return record_map_get(grants->records, vm);
}

static void send_grant(struct grants *grants, const struct vm *vm, const struct node *node)
{
    struct signer signer = keyring_signer(grants->context->keyring);
    /* No longer than is waited for when the node is lost: a manifest may have made leases longer
     * since it was renewed. */
    uint64_t lease_s = registry_perimeter(context_registry(grants->context))->lease_s;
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
    enum status status = run_grant_make(
        &grant, authority_scope(grants->context->keyring->authority), &signer, &bytes);

    /* No guest runs before its store knows as which writer. */
    if (status == STATUS_OK && vm_disk_lasts(vm)) {
        status = disk_commands_send_all(grants->context, vm, node);
    }
    if (status == STATUS_OK) {
        status = node_link_send(&grants->context->nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__RUN_GRANT, bytes_view(&bytes));
    }
    if (status != STATUS_OK) {
        log_vm_failure("grant-not-sent", &vm->id, status, NULL);
    }
}

static bool may_run_on(const struct vm *vm, const struct node *node)
{
    return node && node->standing == NODE_GOOD && node->registration.live &&
           vm->owner.registration == node->registration.id && !health_holds(vm) &&
           !(vm->stop_requested && pending_stop_grace_ms(vm, node) == 0);
}

/* The state may have changed since the node reconnected, so everything is checked here. */
void grants_resend(struct grants *grants, const struct vm *vm)
{
    const struct node *node = registry_node(context_registry(grants->context), vm->owner.node);

    if (may_run_on(vm, node) && vm->granted_generation == vm->generation &&
        (vm->state == VM_RUNNING || vm->state == VM_RESUMING) &&
        context_reaches(grants->context, node)) {
        migrations_send_decision(grants->context, vm);
        send_grant(grants, vm, node);
    }
}

void grants_node_reconnected(struct grants *grants, const struct node *node)
{
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_node_vm_next(context_registry(grants->context), node->id, &cursor))) {
        if (!may_run_on(vm, node) || vm_has_ended(vm)) {
            continue;
        }
        if (vm->state == VM_LAUNCHING) {
            key_release_assume_lost(grants->keys, vm);
        } else {
            schedule_resend(&grants->context->schedule, vm);
        }
    }
}

void grants_issue(struct grants *grants, const struct vm *vm, const struct node *node)
{
    if (throttle_allows(grants->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
        context_propose(grants->context, vm, node, &(struct command){.kind = COMMAND_GRANT_ISSUED});
    }
}

void grants_issued(struct grants *grants, const struct vm *vm)
{
    if (vm->state != VM_LAUNCHING) {
        migrations_send_decision(grants->context, vm);
        send_grant(grants, vm, registry_node(context_registry(grants->context), vm->owner.node));
        throttle_set(grants->context, vm, THROTTLE_MESSAGE, grants->context->clock_ms());
    }
}

void grants_launch(struct grants *grants, const struct vm *vm, const struct node *node)
{
    const struct sent_order *order = key_release_last(grants->keys, vm);

    /* The order first: a node that has a grant for what it was never told of says that it is
     * lost. */
    if (order->generation != vm->generation ||
        grants->context->now_ms - order->attempted_ms > ANSWER_TIMEOUT_MS) {
        key_release_repeat(grants->keys, vm, node, KEY_FOR_OWNER, REPEAT_MS);
    } else if (vm->granted_generation == vm->generation &&
               throttle_allows(grants->context, vm, THROTTLE_MESSAGE, REPEAT_MS)) {
        send_grant(grants, vm, node);
    }
}

void grants_resume(struct grants *grants, const struct vm *vm, const struct node *node)
{
    struct grant_record *record = record_get(grants, &vm->id);

    if (throttle_allows(grants->context, vm, THROTTLE_MESSAGE, REPEAT_MS)) {
        migrations_send_decision(grants->context, vm);
        send_grant(grants, vm, node);
    }
    if (record->generation != vm->generation) {
        record->generation = vm->generation;
        record->generation_since_ms = grants->context->now_ms;
    }
    /* Its agent may have no key: it was restarted, and the order that readopted the VM was
     * lost on its way. No answer is worth waiting for if that order was never sent, as when a VM
     * is paused again right after its readoption. */
    if (key_release_last(grants->keys, vm)->was_withheld) {
        key_release_repeat(grants->keys, vm, node, KEY_FOR_OWNER, REPEAT_MS);
    } else if (grants->context->now_ms - record->generation_since_ms > RESUME_PATIENCE_MS) {
        key_release_repeat(grants->keys, vm, node, KEY_FOR_OWNER, ANSWER_TIMEOUT_MS);
    }
}

void grants_withdraw(struct grants *grants, const struct vm *vm, const struct node *node)
{
    if (throttle_allows(grants->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
        context_propose(grants->context, vm, node,
                        &(struct command){.kind = COMMAND_GRANT_WITHDRAWN});
    }
}

bool grants_is_paused(const struct grants *grants, const struct vm *vm)
{
    const struct grant_record *record = record_map_find(grants->records, &vm->id);

    return record && record->paused_generation == vm->generation;
}

void grants_pause(struct grants *grants, const struct vm *vm, const struct node *node)
{
    if (!grants_is_paused(grants, vm) &&
        throttle_allows(grants->context, vm, THROTTLE_MESSAGE, REPEAT_MS)) {
        context_send_action(grants->context, &vm->id, vm->generation, node,
                            TCCP__VM_ACTION__VM_ACTION_PAUSE);
    }
}

void grants_paused(struct grants *grants, const struct vm *vm, const struct node *node)
{
    if (vm->owner.registration == node->registration.id && vm->state == VM_PAUSED) {
        record_get(grants, &vm->id)->paused_generation = vm->generation;
        log_event(LOG_NOTICE, "vm-paused", "vm=%s node=%s", hex_short(digest_view(&vm->id)).text,
                  node->name.text);
    }
}

void grants_destroy_copy(struct grants *grants, const struct vm *vm, const struct node *node)
{
    if (throttle_allows(grants->context, vm, THROTTLE_MESSAGE, REPEAT_MS)) {
        context_send_action(grants->context, &vm->id, vm->generation, node,
                            TCCP__VM_ACTION__VM_ACTION_DESTROY);
    }
}
