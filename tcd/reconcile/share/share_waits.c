#include "tcd/reconcile/share/share_waits.h"

#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "tcd/reconcile/base/job.h"
#include "tcd/reconcile/base/throttle.h"

#include <stdlib.h>

/* A node's waits are offered again together, so that one quote can serve them. */
enum { REVIEW_MS = 2000, OFFER_AGAIN_MS = 3000, OFFER_DENIED_AGAIN_MS = 9000 };

/* A node's last ask. The VMs that do not count stay listed, because a new leader may get the ask
 * before it has resumed the job that needs the share. */
struct asker {
    uint64_t node, registration, reviewed_ms;
    struct share_vms vms;
    struct share_wait *waits[SHARE_VM_COUNT_MAX]; /* NULL for those */
};

struct share_waits {
    struct reconcile_context *context;
    struct share_services *services;
    struct table askers;
    TAILQ_HEAD(offer_list, share_wait) offers; /* by rising serial number */
    TAILQ_HEAD(, share_watch) watches;
    uint64_t serial; /* the last one given */
};

struct share_waits *share_waits_new(struct reconcile_context *context,
                                    struct share_services *services)
{
    struct share_waits *waits = context_allocate(context, sizeof *waits);

    *waits = (struct share_waits){.context = context, .services = services};
    TABLE_INIT(&waits->askers, struct asker, node);
    TAILQ_INIT(&waits->offers);
    TAILQ_INIT(&waits->watches);
    /* Another member's cursor is then lower than all of these numbers, or higher than all. */
    entropy_fill(&waits->serial, sizeof waits->serial);
    waits->serial >>= 1;
    return waits;
}

/* --- watches --- */

static void page_fill(const struct share_waits *waits, const struct share_watch *watch,
                      struct share_page *page)
{
    const struct registry *registry = context_registry(waits->context);
    const struct share_wait *first = NULL, *wait;
    size_t size = 0;

    TAILQ_FOREACH_REVERSE(wait, &waits->offers, offer_list, link)
    {
        if (wait->serial <= watch->cursor) {
            break;
        }
        first = wait;
    }
    for (wait = first; wait && page->count < SHARE_PAGE_COUNT_MAX && size < SHARE_PAGE_SIZE_MAX;
         wait = TAILQ_NEXT(wait, link)) {
        const struct vm *vm = registry_vm(registry, &wait->vm);

        if (vm && !wait->is_released && registry_node(registry, wait->node) &&
            (digest_is_zero(&watch->vm) || digest_equal(&watch->vm, &vm->id)) &&
            share_caller_may_answer(registry, &watch->caller, vm)) {
            page->waits[page->count++] = wait;
            size += vm->request.size + vm->policy_change.size + vm->disk.owners.list.size;
        }
    }
    page->cursor = wait ? wait->serial - 1 : waits->serial;
}

static void watch_end(struct share_waits *waits, struct share_watch *watch, enum status status,
                      const struct share_page *page)
{
    TAILQ_REMOVE(&waits->watches, watch, link);
    watch->is_open = false;
    watch->done(watch->argument, status, page);
}

static void watch_serve(struct share_waits *waits, struct share_watch *watch, uint64_t now_ms)
{
    struct share_page page;

    page.count = 0;
    page_fill(waits, watch, &page);
    watch->cursor = page.cursor;
    if (page.count > 0 || now_ms >= watch->until_ms) {
        watch_end(waits, watch, STATUS_OK, &page);
    }
}

static void watches_serve(struct share_waits *waits)
{
    const uint64_t now_ms = waits->context->clock_ms();

    for (struct share_watch *watch = TAILQ_FIRST(&waits->watches), *next; watch; watch = next) {
        next = TAILQ_NEXT(watch, link);
        watch_serve(waits, watch, now_ms);
    }
}

void share_waits_watch(struct share_waits *waits, struct share_watch *watch, uint64_t wait_ms)
{
    const uint64_t now_ms = waits->context->clock_ms();

    if (watch->cursor > waits->serial) {
        watch->cursor = 0;
    }
    watch->until_ms = now_ms + min_u64(wait_ms, SHARE_HOLD_MAX_MS);
    watch->is_open = true;
    TAILQ_INSERT_TAIL(&waits->watches, watch, link);
    watch_serve(waits, watch, now_ms);
}

void share_waits_end_watch(struct share_waits *waits, struct share_watch *watch)
{
    if (watch->is_open) {
        watch_end(waits, watch, STATUS_OK, &(struct share_page){.cursor = watch->cursor});
    }
}

/* --- what nodes ask for --- */

static bool may_ask(const struct share_waits *waits, const struct node *node, const struct vm *vm)
{
    const struct job *job;

    if (!vm || !vm_has_share(vm) || vm->state == VM_DELETED) {
        return false;
    }
    job = job_find(waits->context, &vm->disk, JOB_BACKUP);
    return (!vm_has_ended(vm) && vm->owner.node == node->id) ||
           (vm->state == VM_MIGRATING && vm->peer.node == node->id) ||
           (job && job->attempt.node == node->id && job->attempt.number != 0);
}

static void offer(struct share_waits *waits, struct share_wait *wait, uint64_t now_ms)
{
    wait->serial = ++waits->serial;
    wait->due_ms = now_ms + OFFER_AGAIN_MS;
    wait->is_released = false;
    TAILQ_INSERT_TAIL(&waits->offers, wait, link);
}

static struct share_wait *wait_begin(struct share_waits *waits, const struct node *node,
                                     const struct vm *vm, uint64_t now_ms)
{
    struct share_wait *wait = malloc(sizeof *wait);

    ASSERT(wait);
    *wait = (struct share_wait){.vm = vm->id,
                                .node = node->id,
                                .registration = node->registration.id,
                                .since_s = consensus_now(waits->context->consensus).date_s};
    offer(waits, wait, now_ms);
    share_services_note(waits->services, vm);
    return wait;
}

static void wait_end(struct share_waits *waits, struct share_wait **slot)
{
    struct share_wait *wait = TAKE(*slot);
    const struct vm *vm = wait ? registry_vm(context_registry(waits->context), &wait->vm) : NULL;

    if (wait) {
        TAILQ_REMOVE(&waits->offers, wait, link);
        free(wait);
    }
    /* The node can use the grant or the ticket now, and should not wait for their next turn. */
    if (vm) {
        throttle_set(waits->context, vm, THROTTLE_MESSAGE, 0);
        throttle_set(waits->context, vm, THROTTLE_DESTINATION, 0);
        schedule_visit(&waits->context->schedule, &vm->id, waits->context->now_ms);
    }
}

static void asker_review(struct share_waits *waits, struct asker *asker, const struct node *node,
                         bool offers_again)
{
    const uint64_t now_ms = waits->context->clock_ms();

    for (unsigned i = 0; i < asker->vms.count; i++) {
        const struct vm *vm = registry_vm(context_registry(waits->context), &asker->vms.at[i]);
        struct share_wait *wait = asker->waits[i];

        if (!may_ask(waits, node, vm)) {
            wait_end(waits, &asker->waits[i]);
        } else if (!wait) {
            asker->waits[i] = wait_begin(waits, node, vm, now_ms);
        } else if (offers_again && now_ms >= wait->due_ms) {
            TAILQ_REMOVE(&waits->offers, wait, link);
            offer(waits, wait, now_ms);
        }
    }
}

static void asker_free(struct share_waits *waits, struct asker *asker)
{
    for (unsigned i = 0; asker && i < asker->vms.count; i++) {
        wait_end(waits, &asker->waits[i]);
    }
    free(asker);
}

/* Returns the asker's node, or NULL if its ask no longer counts. */
static const struct node *asker_node(const struct share_waits *waits, const struct asker *asker)
{
    const struct node *node = registry_node(context_registry(waits->context), asker->node);

    return node && node->registration.id == asker->registration && node->registration.live &&
                   node->standing == NODE_GOOD && context_reaches(waits->context, node)
               ? node
               : NULL;
}

static struct share_wait **slot_find(struct asker *asker, const struct digest *vm)
{
    for (unsigned i = 0; asker && i < asker->vms.count; i++) {
        if (digest_equal(&asker->vms.at[i], vm)) {
            return &asker->waits[i];
        }
    }
    return NULL;
}

void share_waits_receive(struct share_waits *waits, const struct node *node, struct view message)
{
    struct asker *asker = calloc(1, sizeof *asker), *before;

    ASSERT(asker);
    if (share_ask_parse(message, &asker->vms) != STATUS_OK) {
        log_event(LOG_NOTICE, "share-ask-ignored", "node=%s", node->name.text);
        free(asker);
        return;
    }
    asker->node = node->id;
    asker->registration = node->registration.id;
    asker->reviewed_ms = waits->context->now_ms;
    before = table_remove(&waits->askers, &node->id);
    if (before && before->registration == asker->registration) {
        asker->reviewed_ms = before->reviewed_ms;
        for (unsigned i = 0; i < asker->vms.count; i++) {
            struct share_wait **slot = slot_find(before, &asker->vms.at[i]);

            asker->waits[i] = slot ? TAKE(*slot) : NULL;
        }
    }
    asker_free(waits, before);
    if (asker->vms.count == 0 || !asker_node(waits, asker)) {
        asker_free(waits, asker);
        return;
    }
    table_insert(&waits->askers, asker);
    asker_review(waits, asker, node, false);
    watches_serve(waits);
}

void share_waits_forget(struct share_waits *waits, const struct node *node)
{
    asker_free(waits, table_remove(&waits->askers, &node->id));
}

void share_waits_tick(struct share_waits *waits)
{
    struct asker *asker;
    size_t cursor = 0;

    while ((asker = table_next(&waits->askers, &cursor))) {
        const struct node *node = asker_node(waits, asker);

        if (!node) {
            asker_free(waits, table_remove(&waits->askers, &asker->node));
        } else if (context_is_due(waits->context, &asker->reviewed_ms, REVIEW_MS)) {
            asker_review(waits, asker, node, true);
        }
    }
    watches_serve(waits);
}

void share_waits_clear(struct share_waits *waits, enum status status)
{
    struct asker *asker;

    while (!TAILQ_EMPTY(&waits->watches)) {
        watch_end(waits, TAILQ_FIRST(&waits->watches), status, NULL);
    }
    while ((asker = table_first(&waits->askers))) {
        for (unsigned i = 0; i < asker->vms.count; i++) {
            free(asker->waits[i]);
        }
        free(table_remove(&waits->askers, &asker->node));
    }
    table_free(&waits->askers);
    TABLE_INIT(&waits->askers, struct asker, node);
    TAILQ_INIT(&waits->offers);
}

/* --- questions and answers --- */

static struct share_wait *wait_find(const struct share_waits *waits, const struct vm *vm,
                                    uint64_t node_id)
{
    struct asker *asker = vm && vm_has_share(vm) ? table_find(&waits->askers, &node_id) : NULL;
    const struct node *node = asker ? asker_node(waits, asker) : NULL;
    struct share_wait **slot = node && may_ask(waits, node, vm) ? slot_find(asker, &vm->id) : NULL;

    return slot ? *slot : NULL;
}

static struct share_wait *wait_of_registration(const struct share_waits *waits, const struct vm *vm,
                                               uint64_t registration)
{
    const struct node *node =
        registry_node_by_registration(context_registry(waits->context), registration);

    return node ? wait_find(waits, vm, node->id) : NULL;
}

const struct share_wait *share_waits_on(const struct share_waits *waits, const struct vm *vm,
                                        uint64_t node)
{
    return wait_find(waits, vm, node);
}

const struct share_wait *share_waits_find(const struct share_waits *waits, const struct vm *vm)
{
    const struct job *job =
        vm_has_share(vm) ? job_find(waits->context, &vm->disk, JOB_BACKUP) : NULL;
    const uint64_t nodes[] = {vm->owner.node, vm->peer.node, job ? job->attempt.node : 0};
    const struct share_wait *wait = NULL;

    for (size_t i = 0; !wait && i < ARRAY_SIZE(nodes); i++) {
        wait = wait_find(waits, vm, nodes[i]);
    }
    return wait;
}

enum status share_waits_check(const struct share_waits *waits, const struct share_caller *caller,
                              uint64_t registration, const struct share_vms *vms, bool needs_answer,
                              struct digest *ret_customer, struct refusal *ret_refusal)
{
    const struct registry *registry = context_registry(waits->context);
    const struct vm *waiting = NULL;

    for (unsigned i = 0; i < vms->count; i++) {
        const struct vm *vm = registry_vm(registry, &vms->at[i]);
        const struct share_wait *wait = wait_of_registration(waits, vm, registration);

        if (wait && !share_caller_may_answer(registry, caller, vm)) {
            return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "this key may not answer for VM %s",
                          hex_short(digest_view(&vm->id)).text);
        }
        if (wait && !(needs_answer && wait->is_released)) {
            waiting = vm;
        }
    }
    if (!waiting) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "that node is waiting for none of these VMs");
    }
    *ret_customer = waiting->customer;
    return STATUS_OK;
}

void share_waits_released(struct share_waits *waits, uint64_t registration,
                          const struct share_vms *vms)
{
    for (unsigned i = 0; i < vms->count; i++) {
        struct share_wait *wait = wait_of_registration(
            waits, registry_vm(context_registry(waits->context), &vms->at[i]), registration);

        if (wait) {
            wait->is_released = true;
            wait->due_ms = waits->context->clock_ms() + OFFER_AGAIN_MS;
            wait->denial[0] = wait->denial_detail[0] = '\0';
        }
    }
}

void share_waits_deny(struct share_waits *waits, const struct share_caller *caller,
                      uint64_t registration, const Tccp__ShareDenial *denial)
{
    const struct registry *registry = context_registry(waits->context);
    struct digest id;
    const struct vm *vm = message_digest(denial->vm, &id) ? registry_vm(registry, &id) : NULL;
    struct share_wait *wait = wait_of_registration(waits, vm, registration);

    if (wait && !wait->is_released && share_caller_may_answer(registry, caller, vm)) {
        node_text_copy(*denial->reason ? denial->reason : "other", wait->denial,
                       sizeof wait->denial);
        node_text_copy(denial->detail, wait->denial_detail, sizeof wait->denial_detail);
        wait->due_ms = waits->context->clock_ms() + OFFER_DENIED_AGAIN_MS;
    }
}
