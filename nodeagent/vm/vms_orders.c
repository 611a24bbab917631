/*
 * The coordinator's orders, with the key of a VM inside: to start it, to receive it, or for one
 * that is here (docs/internals/protocol.md, section 4). The order of a VM with a key share has only
 * a part of the key, and is kept until the share completes it.
 *
 * Invariants:
 * - SHARE-5: An order for an instance that exists has the request and the VM format with which that
 *   was started. Any other is refused before anything in the entry changes.
 * - SHARE-8: A guest that is here gets all that needs no key without waiting for its share.
 * - Each instance waits for a release of its own, and a wait never fails it.
 */
#include "lib/base/arithmetic.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/order/launch_proof.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/vm_keys.h"
#include "nodeagent/vm/vm_cpu.h"
#include "nodeagent/vm/vm_rescue.h"
#include "nodeagent/vm/vm_suspend.h"
#include "nodeagent/vm/vm_tenancy.h"
#include "nodeagent/vm/vms_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* An order that launch_order_open() has accepted. */
struct opened_order {
    struct launch_order order;
    struct vm_secret secret; /* Its key is empty until the share is joined. */
    struct launch_policy policy;
};

static void opened_order_free(struct opened_order *opened)
{
    launch_order_free(&opened->order);
    vm_secret_free(&opened->secret);
}
DEFINE_OWN_VALUE(opened_order, opened_order_free)

/* --- orders that do not fit the instance --- */

/* Returns NULL, or how the order differs from the one that began this instance. */
static const char *contradiction(const struct vm_entry *entry, const struct launch_order *order)
{
    const struct entry_guest *guest = entry->guest;
    struct guest_origin ordered;

    if (!entry->record.is_whole && order->header.migration != entry->record.migration) {
        return "the VM was ordered for another purpose";
    }
    if (entry->record.state == RECORD_AWAITING_KEY) {
        return launch_order_has_share(order) == (entry->share != NULL)
                   ? NULL
                   : "the orders disagree on the VM's key share";
    }
    if (!order->guest) {
        return guest ? "the VM was started with a request" : NULL;
    }
    if (!guest) {
        return "the VM was started without a request";
    }
    if (guest->origin.format == 0) {
        return launch_order_has_share(order) ? "the VM was started without a key share" : NULL;
    }
    ordered = guest_origin_of(order->guest);
    if (!digest_equal(&ordered.request, &guest->origin.request)) {
        return "the VM was started with another request";
    }
    return ordered.format == guest->origin.format ? NULL : "the VM was started in another format";
}

static struct policy_version policy_version_of(const struct launch_order *order)
{
    return order->guest ? order->guest->change.version : (struct policy_version){0};
}

/* A policy changes only while its VM is stopped, so a recovery has forgotten this copy's change, or
 * the leader lies. The copy must not prove a policy under which it was not started. */
static bool has_other_policy(const struct vm_entry *entry, const struct launch_order *order)
{
    const struct policy_version ordered = policy_version_of(order);

    return entry->guest && !digest_equal(&entry->guest->policy.digest, &ordered.digest);
}

/* A recovery has forgotten how this copy was started, or the leader lies. A rescue image must never
 * be proved as the VM's own system, nor the other way round. */
static bool has_other_boot(const struct vm_entry *entry, const struct launch_order *order)
{
    const struct digest ordered = entry_rescue_digest(order);

    return entry->guest && !digest_equal(&entry->guest->rescue, &ordered);
}

/* --- what an order gives to an entry --- */

/* What `Launched` will say. Its measurement is true: nothing else than the manifest's blobs is
 * started under this VM's id, which binds the manifest. The exception is a rescue image, and the
 * proof names that. */
static void note_order(struct vm_entry *entry, const struct launch_order *order,
                       const struct launch_policy *policy,
                       const struct registrant_identity *identity)
{
    const struct order_header *header = &order->header;
    const struct rescue_boot *rescue = launch_order_rescue(order);
    const struct image_manifest *booted = rescue ? &rescue->manifest : &order->manifest;
    struct guest_machine machine = launch_order_machine(order);

    machine.has_token_port = !rescue &&
                             (policy->health.token_needs || policy->private_network[0]) &&
                             guest_format_has(machine.version, FEATURE_TOKENS);
    entry->tokens.is_enabled = machine.has_token_port;
    entry->launched = (struct launched){
        .order = order->digest,
        .vm = header->vm,
        .generation = header->generation,
        .registration = header->registration,
        .measurement = {.disk = booted->disk.digest,
                        .kernel = booted->kernel.digest,
                        .initrd = booted->initrd.digest,
                        .configuration = guest_machine_configuration(
                            &machine, &order->manifest, &identity->scope.perimeter_id)},
    };
    entry->has_launched = false;
    if (!entry->fetch) {
        entry->manifest = order->manifest;
        entry->start_generation = header->start_generation;
        entry->record.migration = header->migration;
    }
    entry->record.registration = header->registration;
    entry->record.generation = max_u64(entry->record.generation, header->generation);
}

/* Completes what note_order() has begun. */
static void proof_make(struct vm_entry *entry, const struct launch_order *order,
                       const struct vm_secret *secret, const struct scope *scope)
{
    const struct order_header *header = &order->header;
    const struct rescue_boot *rescue = launch_order_rescue(order);
    struct proof_fields fields = {.vm = header->vm,
                                  .generation = header->generation,
                                  .image = header->image,
                                  .policy = policy_version_of(order),
                                  .is_dedicated = entry->tenancy.is_dedicated != 0};

    if (rescue) {
        fields.rescue_image = rescue->image;
    }
    memcpy(fields.nonce, secret->nonce.data, sizeof fields.nonce);
    memcpy(fields.pseudonym, header->pseudonym, sizeof fields.pseudonym);
    entry->launched.proof = launch_proof_mac(secret->key, scope, &fields);
    /* A migration's destination did not launch it. */
    entry->has_launched = header->purpose != ORDER_MIGRATE;
}

static bool may_reopen_disks(const struct vm_entry *entry, const struct launch_policy *policy)
{
    return (policy->may_migrate && entry_can_move(entry)) || entry->suspender;
}

static enum status take_keys(struct vm_entry *entry, const struct launch_order *order,
                             const struct vm_secret *secret, const struct launch_policy *policy)
{
    entry->keeps_keys = may_reopen_disks(entry, policy);
    if (entry->image_key.size > 0) {
        return STATUS_OK; /* They never change. */
    }
    TRY(order->guest ? vm_box_open_secret(secret->key, BOX_IMAGE_KEY, &order->header.vm,
                                          bytes_view(&order->guest->request.guest->image_key),
                                          &entry->image_key)
                     : vm_image_key(secret->key, &entry->image_key));
    return entry->disks ? STATUS_OK
                        : vm_overlay_key(secret->key, &order->header.vm,
                                         order->header.start_generation, &entry->overlay_key);
}

static enum status migration_key_set(struct vm_entry *entry, const struct launch_order *order,
                                     struct view key)
{
    return migrator_set_key(entry->migrator, key,
                            order->guest ? order->guest->version
                                         : guest_machine_of(&order->manifest).version);
}

/* Also of one that an earlier agent started, which decided the same. */
static enum overlay_mode overlay_mode_of(const struct vm_entry *entry,
                                         const struct order_header *header,
                                         const struct launch_policy *policy)
{
    if (entry->disks) {
        return OVERLAY_PRIVATE;
    }
    if (header->purpose == ORDER_MIGRATE) {
        return OVERLAY_SHARED_EXISTING;
    }
    return policy->may_migrate && entry->vms->config.shared_folder ? OVERLAY_SHARED_NEW
                                                                   : OVERLAY_PRIVATE;
}

/* An operator can cause an older format, by keeping a member or a node old. That must not cost a
 * protected VM its authentication. Closed nodes have no shared directory, so all their overlays
 * would be private, and no other node depends on what such a file holds. */
static bool needs_ephemeral_store(const struct vm_entry *entry, const struct launch_order *order,
                                  const struct launch_policy *policy)
{
    return guest_format_has(order->guest->version, FEATURE_EPHEMERAL_STORE) ||
           (launch_policy_needs_closed_hosts(policy) &&
            overlay_mode_of(entry, &order->header, policy) == OVERLAY_PRIVATE);
}

static enum status disks_order(struct vm_entry *entry, const struct launch_order *order,
                               struct view key, struct refusal *refusal)
{
    if (!order->guest) {
        return STATUS_OK;
    }
    if (order->guest->request.guest->disk_lasts) {
        return disk_set_order(entry_disks(entry), order, key, refusal);
    }
    /* A VM keeps the kind of ephemeral disk with which it was started. */
    return entry->disks ? disk_set_order_ephemeral(entry->disks, order, key) : STATUS_OK;
}

/* Starts or receives the VM. */
static void begin(struct vm_entry *entry, const struct launch_order *order,
                  const struct vm_secret *secret, const struct launch_policy *policy)
{
    const struct order_header *header = &order->header;
    struct refusal refusal = {0};
    enum status status;

    memcpy(entry->location, order->image_location, sizeof entry->location);
    if (order->guest && needs_ephemeral_store(entry, order, policy)) {
        (void)entry_disks(entry);
    }
    status = disks_order(entry, order, secret->key, &refusal);
    if (status != STATUS_OK) {
        entry_fail_disk(entry, status, &refusal);
        return;
    }
    status = entry_rescue_ordered(entry, order, secret->key, &refusal);
    if (status != STATUS_OK) {
        entry_fail(entry, "rescue image", status, &refusal);
        return;
    }
    entry->overlay_mode = overlay_mode_of(entry, header, policy);
    entry->needs_keys = header->purpose == ORDER_MIGRATE;
    entry_suspend_ordered(entry, order, policy);
    status = take_keys(entry, order, secret, policy);
    if (status == STATUS_OK) {
        status = migration_key_set(entry, order, secret->key);
    }
    if (status == STATUS_OK && order->guest) {
        status = entry_guest_ordered(entry, order, policy, &refusal);
    }
    if (status == STATUS_OK && order->guest) {
        status = entry_guest_keyed(entry, order, secret->key, &refusal);
    }
    if (status != STATUS_OK) {
        entry_fail(entry, "its keys, boot data or NICs", status, &refusal);
        return;
    }
    log_event(LOG_NOTICE, "vm-ordered", "vm=%s generation=%" PRIu64 " migration=%" PRIu64,
              hex_short(digest_view(&header->vm)).text, header->generation, header->migration);
    entry_cpu_ordered(entry, order);
    entry_begin(entry);
}

/* Gives a VM that is here all that needs no key. It may end the VM. */
static void take_order_again(struct vm_entry *entry, const struct launch_order *order,
                             const struct launch_policy *policy)
{
    struct refusal refusal = {0};
    enum status status =
        order->guest ? entry_guest_ordered(entry, order, policy, &refusal) : STATUS_OK;

    if (status == STATUS_OK) {
        status = disks_order(entry, order, (struct view){0}, &refusal);
    }
    if (status != STATUS_OK) {
        log_vm_refusal("guest-not-taken", &order->header.vm, status, &refusal);
    }
    if (entry->is_adopted && entry->start_generation != 0) {
        entry->overlay_mode = overlay_mode_of(entry, &order->header, policy);
    }
    /* That the coordinator has it readopted decides a migration whose ticket was another agent's,
     * or for another registration. */
    if (order->header.purpose == ORDER_READOPT) {
        (void)record_move(&entry->record, RECORD_DECIDED);
        entry->is_adopted = true;
    }
    entry_cpu_ordered(entry, order);
    entry_suspend_ordered(entry, order, policy);
}

/* Gives it the rest. */
static void take_key_again(struct vm_entry *entry, const struct launch_order *order,
                           const struct vm_secret *secret, const struct launch_policy *policy)
{
    struct refusal refusal = {0};
    enum status status = migration_key_set(entry, order, secret->key);

    if (status == STATUS_OK && (may_reopen_disks(entry, policy) || entry->needs_keys)) {
        status = take_keys(entry, order, secret, policy);
    }
    if (status == STATUS_OK) {
        status = disks_order(entry, order, secret->key, &refusal);
    }
    if (status == STATUS_OK && order->guest) {
        status = entry_guest_keyed(entry, order, secret->key, &refusal);
    }
    if (status != STATUS_OK) {
        log_vm_refusal("keys-not-derived", &order->header.vm, status, &refusal);
    }
}

/* A guest may have waited for its order or its key, and the coordinator waits for an answer. */
static void answer_again(struct vm_entry *entry)
{
    entry_keyed(entry);
    vms_tell_opened(entry);
    vms_tell_running(entry);
}

/* --- the order that waits for its key --- */

bool entry_awaits_share(const struct vm_entry *entry)
{
    return entry->order && entry->order->secret.key.size == 0;
}

static void order_drop(struct vm_entry *entry)
{
    if (entry->order) {
        opened_order_free(entry->order);
        free(TAKE(entry->order));
    }
}

void entry_order_close(struct vm_entry *entry)
{
    share_hold_free(TAKE(entry->share));
    order_drop(entry);
}

void entry_order_continue(struct vm_entry *entry)
{
    const bool begins = entry->record.state == RECORD_AWAITING_KEY;
    OWN(opened_order) struct opened_order opened = {0};
    struct registrant_identity identity;

    /* A job may have begun on its files during the wait. */
    if (!entry->order || entry_awaits_share(entry) || (begins && !entry->is_admitted) ||
        uplink_identity(&entry->vms->uplink, &identity) != STATUS_OK ||
        (begins && !disk_service_claim(entry->vms->disks, &entry->order->order))) {
        return;
    }
    opened = *entry->order;
    free(TAKE(entry->order));
    proof_make(entry, &opened.order, &opened.secret, &identity.scope);
    if (record_move(&entry->record, RECORD_KEYED)) {
        begin(entry, &opened.order, &opened.secret, &opened.policy);
    } else {
        take_key_again(entry, &opened.order, &opened.secret, &opened.policy);
        answer_again(entry);
    }
}

static bool on_share_offered(void *argument, struct view share)
{
    struct vm_entry *entry = argument;
    struct opened_order *opened = entry->order;
    struct refusal refusal = {0};
    const enum status status = launch_order_join(&opened->order, share, &opened->secret, &refusal);

    /* The share is right, but the rescue boot is not. A guest that is here awaits another order. */
    if (status == STATUS_REFUSED) {
        log_vm_refusal("order-refused", &entry->record.vm, status, &refusal);
        if (entry->record.state == RECORD_AWAITING_KEY) {
            entry_fail(entry, "rescue image", status, &refusal);
        }
        return true;
    }
    entry_order_continue(entry);
    return status == STATUS_OK;
}

/* --- receiving an order --- */

static enum status order_open(const struct vm_entry *entry, struct opened_order *opened,
                              const struct registrant_identity *identity, bool begins,
                              struct refusal *refusal)
{
    const struct launch_order *order = &opened->order;
    const char *difference = begins ? NULL : contradiction(entry, order);
    const struct view share =
        !begins && entry->share ? share_hold_view(entry->share) : (struct view){0};
    enum status status;

    if (difference) {
        return refuse(refusal, REFUSAL_ORDER, "%s", difference);
    }
    TRY(launch_order_open(order, &identity->scope, entry ? entry->record.generation : 0,
                          identity->tk_kem, &opened->secret, &opened->policy, refusal));
    status = share.size > 0 ? launch_order_join(order, share, &opened->secret, refusal) : STATUS_OK;
    return status == STATUS_UNTRUSTED ? refuse(refusal, REFUSAL_ORDER, "the key is not this VM's")
                                      : status;
}

static void end_for_order(struct vm_entry *entry, const struct launch_order *order, const char *why)
{
    entry->record.registration = order->header.registration;
    entry->record.generation = order->header.generation;
    entry_end(entry, RECORD_ENDED, "%s", why);
}

/* Takes the contents of `opened`, which replaces any earlier order that has waited. */
static void order_apply(struct vm_entry *entry, struct opened_order *opened,
                        const struct registrant_identity *identity)
{
    const struct launch_order *order = &opened->order;
    const bool is_here = entry->record.state != RECORD_AWAITING_KEY;

    entry->lacks_order = false;
    note_order(entry, order, &opened->policy, identity);
    if (is_here) {
        take_order_again(entry, order, &opened->policy);
    } else {
        entry_tenancy_ordered(entry, order, &opened->policy);
    }
    if (entry->record.state == RECORD_ENDING || entry->record.state == RECORD_OVER) {
        return;
    }
    order_drop(entry);
    entry->order = malloc(sizeof *entry->order);
    ASSERT(entry->order);
    *entry->order = TAKE(*opened);
    if (!entry_awaits_share(entry)) {
        entry_order_continue(entry);
        return;
    }
    if (!entry->share) {
        entry->share =
            share_hold_new(entry->vms->shares, &entry->record.vm,
                           entry->order->order.guest->request.guest, on_share_offered, entry);
    }
    answer_again(entry);
}

/* With the key: for a VM that is to be started, or that is here. Takes the order's contents. */
static void open_order(struct vms *vms, struct vm_entry *entry, struct launch_order *checked,
                       const struct registrant_identity *identity, bool begins)
{
    const struct order_header header = checked->header;
    OWN(opened_order) struct opened_order opened = {0};
    struct refusal refusal = {0};
    enum status status;

    ASSERT(begins || entry);
    opened.order = TAKE(*checked);
    status = order_open(entry, &opened, identity, begins, &refusal);
    if (status != STATUS_OK) {
        log_vm_refusal("order-refused", &header.vm, status, &refusal);
        if (begins) {
            vms_report(vms, &header.vm, header.generation,
                       header.purpose == ORDER_MIGRATE ? RECORD_NOT_MOVED : RECORD_FAILED,
                       refusal.detail[0] ? refusal.detail : status_text(status));
        }
    } else if (begins) {
        const struct vm_record record =
            record_new(&header.vm, header.generation, header.registration);

        if (entry) {
            entry_forget(entry);
        }
        order_apply(entry_new(vms, &record), &opened, identity);
    } else if (has_other_policy(entry, &opened.order)) {
        end_for_order(
            entry, &opened.order,
            "it ran under another policy change than the coordinator has: see `tccpctl vm "
            "policy set --help`");
    } else if (has_other_boot(entry, &opened.order)) {
        end_for_order(entry, &opened.order,
                      "the coordinator has forgotten that a rescue boot began or ended");
    } else {
        order_apply(entry, &opened, identity);
    }
}

static void carry_out(struct vms *vms, struct launch_order *order,
                      const struct registrant_identity *identity)
{
    const struct order_header *header = &order->header;
    struct vm_entry *entry = table_find(&vms->table, &header->vm);
    enum order_answer answer =
        record_take_order(entry ? &entry->record : NULL, header->purpose, header->generation);

    /* What is still being done with its files has to end first; the order comes again. */
    if (answer == ORDER_BEGIN && !disk_service_claim(vms->disks, order)) {
        answer = ORDER_WAIT;
    }
    switch (answer) {
    case ORDER_BEGIN:
    case ORDER_TAKE:
        open_order(vms, entry, order, identity, answer == ORDER_BEGIN);
        return;
    case ORDER_REPORT:
        ASSERT(entry);
        vms_report(vms, &header->vm, header->generation,
                   entry->record.outcome == RECORD_NO_OUTCOME ? RECORD_FAILED
                                                              : entry->record.outcome,
                   entry->record.detail);
        return;
    case ORDER_REPLACE:
        entry_end(entry, RECORD_NO_OUTCOME, "a newer generation is ordered");
        return;
    case ORDER_MISSING:
        vms_report(vms, &header->vm, header->generation, RECORD_FAILED,
                   "the VM is not on this node");
        return;
    case ORDER_WAIT:
    case ORDER_STALE:
        log_event(LOG_NOTICE, "order-ignored", "vm=%s generation=%" PRIu64 " answer=%d",
                  hex_short(digest_view(&header->vm)).text, header->generation, (int)answer);
        return;
    }
}

void vms_take_order(struct vms *vms, struct view payload,
                    const struct registrant_identity *identity, const struct public_key *tc_sign)
{
    const struct order_expectation expectation = {
        .scope = identity->scope,
        .tc_sign = tc_sign,
        .node = identity->ek_name,
        .registration = identity->registration_id,
    };
    OWN(launch_order) struct launch_order order = {0};
    struct refusal refusal = {0};
    enum status status = launch_order_check(payload, &expectation, &order, &refusal);

    if (status != STATUS_OK) {
        log_vm_refusal("order-refused", &order.header.vm, status, &refusal);
    } else if (!vms->launcher) {
        vms_report(vms, &order.header.vm, order.header.generation, RECORD_FAILED,
                   "this node's agent was not started by tccp-launcher: it runs no VMs");
    } else if (vms->is_listed) {
        carry_out(vms, &order, identity);
    }
}
