#include "tcd/reconcile/key/key_release.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_layer_key.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/tenancy.h"
#include "lib/protocol/vm/vtpm.h"
#include "lib/protocol/wire/sealing.h"
#include "tcd/core/disk/backup_checks.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/keys/former_seeds.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>
#include <string.h>

enum { PROVE_AGAIN_MS = 5000 };

struct key_record {
    struct digest vm;
    struct sent_order order;
};

struct key_release {
    struct reconcile_context *context;
    const struct share_waits *waits;
    struct record_map *records;
};

struct key_release *key_release_new(struct reconcile_context *context,
                                    const struct share_waits *waits)
{
    struct key_release *keys = context_allocate(context, sizeof *keys);

    *keys = (struct key_release){.context = context, .waits = waits};
    keys->records = record_map_new(context, RECORD_PER_VM, sizeof(struct key_record), NULL);
    return keys;
}

static struct key_record *record_get(struct key_release *keys, const struct digest *vm)
{
    return record_map_get(keys->records, vm);
}

/* One release on its way: from the ticket that is opened to the order that is sent. */
struct release {
    struct key_release *keys;
    struct digest vm;
    enum order_purpose purpose;
    uint64_t generation, registration; /* that the commit released it for */
    struct launch_request request;
};

/* The node that gets the key. */
static uint64_t recipient_of(const struct release *release, const struct vm *vm)
{
    return release->purpose == ORDER_MIGRATE ? vm->peer.node : vm->owner.node;
}

static void release_free(struct release *release)
{
    launch_request_free(&release->request);
    free(release);
}

static struct guest_order guest_order_of(const struct registry *registry, const struct vm *vm,
                                         const struct disk_order *disk)
{
    struct guest_order order = {.request = bytes_view(&vm->request),
                                .version = vm->guest_version,
                                .epoch = vm->epoch,
                                .policy_change = bytes_view(&vm->policy_change),
                                .rescue = bytes_view(&vm->rescue),
                                .card_count = vm->guest.card_count,
                                .allow = vm->guest.allow,
                                .allow_number = vm->guest.allow_number,
                                .disk = vm_disk_lasts(vm) ? disk : NULL,
                                .vcpu_count = vm->vcpu_count,
                                .memory_size = vm->memory_size,
                                .second_disks = second_disk_orders_of(vm)};

    for (unsigned i = 0; i < order.card_count; i++) {
        order.cards[i] = registry_card(registry, &vm->guest.cards[i]);
    }
    return order;
}

/* Nodes of earlier releases refuse a policy with a field that they do not know. A source gets the
 * bound on the pause with each migration instead. */
static enum status node_policy_build(struct launch_policy policy, struct bytes *ret_policy)
{
    policy.max_pause_ms = 0;
    return launch_policy_build(&policy, ret_policy);
}

/* Like the ticket, it stays with the seed of the epoch in which the VM was launched. */
static enum status vtpm_secret_of(const struct key_release *keys, const struct vm *vm,
                                  struct secret *ret_secret)
{
    const struct authority *current = keys->context->keyring->authority;
    const struct perimeter *perimeter = registry_perimeter(context_registry(keys->context));
    OWN(authority) struct authority *former = NULL;

    if (vm->epoch != 0) {
        TRY(former_seeds_open(bytes_view(&perimeter->former_seeds), current, vm->epoch, &former));
    }
    return authority_vtpm_secret(former ?: current, &vm->id, ret_secret);
}

enum status key_release_vtpm_ca(const struct key_release *keys, const struct vm *vm,
                                enum vtpm_ca_form form, struct bytes *ret_der)
{
    const struct keyring *keyring = keys->context->keyring;
    const struct signer signer = keyring_signer(keyring);
    OWN(secret) struct secret secret = {0};

    TRY(vtpm_secret_of(keys, vm, &secret));
    return vtpm_ca_make(form, secret_view(&secret), &vm->id, authority_scope(keyring->authority),
                        bytes_view(&keyring->credentials->ca_certificate), &signer, ret_der);
}

static enum status vtpm_release(const struct key_release *keys, const struct vm *vm,
                                const struct node *node, struct bytes *ret_sealed)
{
    OWN(secret) struct secret secret = {0};
    OWN(secret) struct secret entropy = {0};

    TRY(vtpm_secret_of(keys, vm, &secret));
    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    return vtpm_secret_seal(secret_view(&secret), &vm->id,
                            authority_scope(keys->context->keyring->authority),
                            VIEW_OF_ARRAY(node->registration.tk_kem), entropy.data, ret_sealed);
}

static enum status make_order(const struct release *release, const struct vm *vm,
                              const struct node *node, const struct ticket *ticket,
                              struct bytes *ret_order)
{
    const struct key_release *keys = release->keys;
    struct signer signer = keyring_signer(keys->context->keyring);
    const struct disk_order disk = disk_order_of(&vm->disk);
    OWN(bytes) struct bytes vtpm_secret = {0};
    struct guest_order guest = guest_order_of(context_registry(keys->context), vm, &disk);
    struct order_content content = {
        .header = {.vm = vm->id,
                   .node_size = node->ek_name.size,
                   .registration = node->registration.id,
                   .generation = vm->generation,
                   .image = vm->image,
                   .purpose = release->purpose,
                   .start_generation = vm->start_generation,
                   .migration = release->purpose == ORDER_MIGRATE ? vm->migration : 0},
        .nonce = ticket->secret.nonce,
        .key = ticket->secret.key,
        .image_manifest = bytes_view(&release->request.manifest_bytes),
        .image_location = release->request.image_location,
        .guest = vm_has_setup(vm) ? &guest : NULL,
        .cpu = vm_cpu_for_order(vm, node),
        .report_cpu = node_has(node, CAPABILITY_CPU_CHECKS),
    };
    uint8_t entropy[HPKE_ENTROPY_SIZE];
    OWN(bytes) struct bytes policy = {0};
    enum status status;

    /* An evacuation or an automatic resume has no client that could show the warning. */
    if (content.cpu.size == 0 && (release->purpose == ORDER_MIGRATE || suspension_is_saved(vm))) {
        log_event(LOG_WARNING, "cpu-not-checked", "vm=%s node=%s",
                  hex_short(digest_view(&vm->id)).text, node->name.text);
    }
    TRY(node_policy_build(ticket->policy, &policy));
    content.policy = bytes_view(&policy);
    /* An older node knows only the launch's owners, so there the leader's relay enforces it. */
    if (node_has(node, CAPABILITY_OWNER_LISTS)) {
        guest.owner_list = bytes_view(&vm->disk.owners.list);
    }
    if (vm->guest.traits.vtpm && !vm_runs_rescue(vm)) {
        TRY(vtpm_release(keys, vm, node, &vtpm_secret));
        guest.vtpm_secret = bytes_view(&vtpm_secret);
    }
    ASSERT(node->ek_name.size <= sizeof content.header.node);
    memcpy(content.header.node, node->ek_name.bytes, node->ek_name.size);
    memcpy(content.header.pseudonym,
           release->purpose == ORDER_MIGRATE ? vm->peer_pseudonym : vm->pseudonym,
           sizeof content.header.pseudonym);
    entropy_fill(content.header.order, sizeof content.header.order);
    entropy_fill(entropy, sizeof entropy);
    status =
        launch_order_make(&content, authority_scope(keys->context->keyring->authority),
                          VIEW_OF_ARRAY(node->registration.tk_kem), &signer, entropy, ret_order);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

/* H(order) is over the document alone (docs/internals/protocol.md, section 10). */
static enum status order_digest(struct view order, struct digest *ret_digest)
{
    OWN(signed_message) struct signed_message message = {0};

    TRY(signed_message_parse(SIGNED_LAUNCH_ORDER, order, &message, NULL));
    *ret_digest = sha256(bytes_view(&message.document));
    return STATUS_OK;
}

static enum status change_verify(const struct release *release, const struct vm *vm,
                                 const struct ticket *ticket, struct policy_change *change,
                                 struct refusal *ret_refusal)
{
    struct scope of_launch = *authority_scope(release->keys->context->keyring->authority);

    if (vm->policy_change.size == 0) {
        return STATUS_OK;
    }
    of_launch.epoch = vm->epoch ?: of_launch.epoch;
    TRY(policy_change_parse(bytes_view(&vm->policy_change), change, ret_refusal));
    TRY(policy_change_verify(change, &release->request, bytes_view(&vm->disk.owners.list),
                             &of_launch.perimeter_id, &vm->id, ret_refusal));
    /* The request names the owners, so it has to be by the customer who sealed this ticket. */
    if (!view_equal(bytes_view(&release->request.guest->owners[0].key),
                    (struct view){ticket->cust_sign, ticket->cust_sign_size})) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the ticket is another customer's");
    }
    TRY(launch_request_authenticate(&release->request, &of_launch, &vm->id, ticket->secret.nonce,
                                    ret_refusal));
    return policy_change_check_ticket(change, &ticket->policy, ret_refusal);
}

/* The commit went by the state's copy of the policy, which is only some leader's word. What the
 * customer sealed, or an owner has signed since, has the last say on who gets the key. */
static enum status check_owners_policy(const struct release *release, const struct node *node,
                                       const struct ticket *ticket,
                                       const struct policy_change *change,
                                       struct refusal *ret_refusal)
{
    const bool is_changed = change->version.number > 0;
    const struct launch_policy *policy = is_changed ? &change->settings.policy : &ticket->policy;
    const char *source = is_changed ? "latest change" : "ticket";
    const struct digest first_owner =
        sha256((struct view){ticket->cust_sign, ticket->cust_sign_size});
    const struct digest tenant = tenant_of(&first_owner, FEATURE_DEDICATED, policy,
                                           guest_setup_has_share(release->request.guest));

    if (placement_allows(node, policy) != REFUSAL_NONE) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "the policy in the VM's %s does not allow node %s", source, node->name.text);
    }
    if (policy->dedicated && !dedication_is_clean(node, &tenant)) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "the VM is dedicated, and node %s may have run other guests since it booted",
                      node->name.text);
    }
    if (release->purpose == ORDER_MIGRATE && !policy->may_migrate) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "the policy in the VM's %s forbids migration", source);
    }
    return STATUS_OK;
}

static enum status send_order(const struct release *release, const struct ticket *ticket,
                              struct refusal *ret_refusal)
{
    struct key_release *keys = release->keys;
    const struct registry *registry = context_registry(keys->context);
    const struct vm *vm = registry_vm(registry, &release->vm);
    const struct node *node = vm ? registry_node(registry, recipient_of(release, vm)) : NULL;
    struct sent_order *sent = &record_get(keys, &release->vm)->order;
    OWN(policy_change) struct policy_change change = {0};
    OWN(bytes) struct bytes order = {0};
    struct digest digest;

    if (!node || !node->registration.live) {
        return STATUS_CONFLICT;
    }
    /* Placement has chosen a node that can, but its agent may have been downgraded since. */
    if (vm_runs_rescue(vm) && !node_has(node, CAPABILITY_RESCUE_BOOTS)) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT, "node %s cannot run a rescue image",
                      node->name.text);
    }
    TRY(change_verify(release, vm, ticket, &change, ret_refusal));
    TRY(check_owners_policy(release, node, ticket, &change, ret_refusal));
    TRY(make_order(release, vm, node, ticket, &order));
    TRY(order_digest(bytes_view(&order), &digest));
    sent->attempted_ms = keys->context->now_ms;
    TRY(node_link_send(&keys->context->nodes, node->registration.id,
                       TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER, bytes_view(&order)));
    /* Only now is there an answer to wait for: a node that is not here yet gets its order as soon
     * as it is. */
    sent->digest = digest;
    sent->policy = change.version;
    memcpy(sent->nonce, ticket->secret.nonce.data, VM_NONCE_SIZE);
    sent->needs_closed_hosts = launch_policy_needs_closed_hosts(&ticket->policy);
    sent->is_dedicated = ticket->policy.dedicated;
    sent->generation = vm->generation;
    sent->is_acknowledged = false;
    sent->owes_proof = release->purpose == ORDER_MIGRATE;
    /* What has to come after it: the grant, or the ticket of a migration. */
    throttle_set(keys->context, vm, THROTTLE_MESSAGE, 0);
    throttle_set(keys->context, vm, THROTTLE_DESTINATION, 0);
    context_visit(keys->context, &vm->id);
    return STATUS_OK;
}

static void ticket_was_opened(void *argument, enum status status, struct secret *plaintext)
{
    struct release *release = argument;
    OWN(ticket) struct ticket ticket = {0};
    struct refusal refusal = {0};

    if (status == STATUS_OK) {
        status = ticket_parse(plaintext, &ticket, &refusal);
    }
    if (status == STATUS_OK) {
        status = send_order(release, &ticket, &refusal);
    }
    if (status != STATUS_OK) {
        log_vm_failure("order-not-sent", &release->vm, status, &refusal);
    }
    release_free(release);
}

/* A ticket stays sealed to the seed of the epoch in which the VM was launched. */
static void ticket_open(const struct key_release *keys, const struct vm *vm,
                        const struct launch_request *request, ticket_opened opened, void *argument)
{
    const struct authority *current = keys->context->keyring->authority;
    const struct perimeter *perimeter = registry_perimeter(context_registry(keys->context));
    OWN(authority) struct authority *former = NULL;
    const enum status status =
        vm->epoch == 0
            ? STATUS_OK
            : former_seeds_open(bytes_view(&perimeter->former_seeds), current, vm->epoch, &former);

    if (status != STATUS_OK) {
        opened(argument, status, NULL);
        return;
    }
    authority_open_ticket(former ?: current, bytes_view(&request->ticket), &request->image, opened,
                          argument);
}

/*
 * A majority follows this leader even now, and the state holds everything that was committed
 * before: a leader that slept while another one revoked the node finds out here, with the ticket
 * still closed.
 */
static void still_leads(void *argument, enum status status)
{
    struct release *release = argument;
    struct key_release *keys = release->keys;
    const struct registry *registry = context_registry(keys->context);
    const struct vm *vm = registry_vm(registry, &release->vm);
    const struct node *node = vm ? registry_node(registry, recipient_of(release, vm)) : NULL;
    struct key_record *record = record_map_find(keys->records, &release->vm);

    if (status == STATUS_OK && (!node || vm->generation != release->generation ||
                                node->registration.id != release->registration ||
                                (release->purpose == ORDER_READOPT
                                     ? registry_node_keeps_vms(registry, node)
                                     : registry_node_admits(registry, node)) != REFUSAL_NONE)) {
        status = STATUS_CONFLICT;
    }
    if (record) {
        record->order.was_withheld = status == STATUS_CONFLICT;
    }
    if (status != STATUS_OK) {
        log_vm_failure("key-not-released", &release->vm, status, NULL);
        release_free(release);
        return;
    }
    ticket_open(keys, vm, &release->request, ticket_was_opened, release);
}

void key_release_begin(struct key_release *keys, const struct digest *vm_id,
                       enum order_purpose purpose)
{
    const struct registry *registry = context_registry(keys->context);
    const struct vm *vm = registry_vm(registry, vm_id);
    struct release *release = vm ? calloc(1, sizeof *release) : NULL;
    const struct node *node;
    struct refusal refusal = {0};
    enum status status;

    if (!release) {
        return;
    }
    release->keys = keys;
    release->vm = vm->id;
    release->purpose = purpose;
    node = registry_node(registry, recipient_of(release, vm));
    record_get(keys, vm_id)->order.attempted_ms = keys->context->now_ms;
    release->generation = vm->generation;
    release->registration = node ? node->registration.id : 0;
    status = launch_request_parse(bytes_view(&vm->request), &release->request, &refusal);
    if (status == STATUS_OK) {
        status = consensus_read(keys->context->consensus, still_leads, release);
    }
    if (status != STATUS_OK) {
        log_vm_failure("key-not-released", vm_id, status, &refusal);
        release_free(release);
    }
}

/* --- is there anything to release? --- */

struct trial {
    ticket_tried done;
    void *argument;
};

static void trial_opened(void *argument, enum status status, struct secret *plaintext)
{
    const struct trial trial = *(struct trial *)argument;

    (void)plaintext; /* wiped as soon as we return */
    free(argument);
    trial.done(trial.argument, status);
}

void key_release_try_ticket(const struct key_release *keys, const struct vm *vm, ticket_tried done,
                            void *argument)
{
    OWN(launch_request) struct launch_request request = {0};
    struct trial *trial = calloc(1, sizeof *trial);
    struct refusal refusal = {0};
    enum status status = trial ? STATUS_OK : STATUS_NO_MEMORY;

    if (status == STATUS_OK) {
        *trial = (struct trial){done, argument};
        status = launch_request_parse(bytes_view(&vm->request), &request, &refusal);
    }
    if (status == STATUS_OK) {
        ticket_open(keys, vm, &request, trial_opened, trial);
    } else {
        free(trial);
        done(argument, status);
    }
}

struct ticket_copy {
    struct ticket *ticket;
    enum status status;
};

static void ticket_keep(void *argument, enum status status, struct secret *plaintext)
{
    struct ticket_copy *copy = argument;

    copy->status = status == STATUS_OK ? ticket_parse(plaintext, copy->ticket, NULL) : status;
}

enum status key_release_open_ticket(const struct key_release *keys, const struct vm *vm,
                                    const struct launch_request *request, struct ticket *ret_ticket)
{
    struct ticket_copy copy = {ret_ticket, STATUS_UNTRUSTED};

    ticket_open(keys, vm, request, ticket_keep, &copy);
    return copy.status;
}

/* --- the keys of the disks, for a backup --- */

struct disk_keys key_release_disk_keys(const struct disk *disk)
{
    struct disk_keys keys = {.vm = disk->vm->id,
                             .disk = disk->id,
                             .key_box = bytes_view(&disk->key_box),
                             .origin = bytes_view(&disk->origin)};

    (void)snprintf(keys.name, sizeof keys.name, "%.*s", SECOND_DISK_NAME_LENGTH_MAX,
                   disk->name.text);
    return keys;
}

static enum status layer_keys_derive(const struct vm *vm, struct view vm_key,
                                     struct secret *ret_keys)
{
    const struct attempt_disks disks = vm_backups_disks(vm);

    TRY(secret_new((size_t)disks.count * SHA256_SIZE, ret_keys));
    for (size_t i = 0; i < disks.count; i++) {
        const struct disk_keys disk = key_release_disk_keys(disks.at[i].disk);
        OWN(secret) struct secret disk_key = {0}, layer_key = {0};
        OWN(disk_origin) struct disk_origin origin = {.location = ""};

        TRY(disk_keys_open(&disk, vm_key, &disk_key, &origin));
        TRY(disk_layer_key(secret_view(&disk_key), &layer_key));
        memcpy(ret_keys->data + i * SHA256_SIZE, layer_key.data, layer_key.size);
    }
    return STATUS_OK;
}

/* With a share, the node gets the ticket's part of the key, and derives the layer keys itself. */
static enum status backup_keys_seal(const struct release *release, const struct vm *vm,
                                    const struct node *node, const struct vm_secret *ticket,
                                    struct bytes *ret_sealed)
{
    OWN(vm_secret) struct vm_secret keys = {0};
    OWN(secret) struct secret entropy = {0};
    OWN(bytes) struct bytes info = {0};

    TRY(guest_setup_has_share(release->request.guest)
            ? vm_secret_make(ticket->nonce, ticket->key, (struct view){0}, &keys)
            : layer_keys_derive(vm, ticket->key, &keys.plaintext));
    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(sealing_info(SEALING_BACKUP, authority_scope(release->keys->context->keyring->authority),
                     &info));
    return hpke_seal(VIEW_OF_ARRAY(node->registration.tk_kem), bytes_view(&info),
                     digest_view(&vm->id), secret_view(&keys.plaintext), entropy.data, ret_sealed);
}

enum status key_release_for_backup(struct key_release *keys, const struct vm *vm,
                                   const struct node *node, struct bytes *ret_sealed,
                                   struct refusal *ret_refusal)
{
    const char *obstacle = backup_checks_key_obstacle(context_registry(keys->context), vm, node);
    struct release release = {.keys = keys,
                              .purpose = backup_checks_is_elsewhere(vm, node) ? ORDER_MIGRATE
                                                                              : ORDER_LAUNCH};
    OWN(launch_request) struct launch_request request = {0};
    OWN(policy_change) struct policy_change change = {0};
    OWN(ticket) struct ticket ticket = {0};

    if (vm->backups.attempt.keyed_registration != node->registration.id ||
        vm_backups_disks(vm).failure) {
        obstacle = "the keys of its disks were not released to its node";
    }
    if (obstacle) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT, "%s", obstacle);
    }
    TRY(launch_request_parse(bytes_view(&vm->request), &request, ret_refusal));
    release.request = request;
    if (key_release_open_ticket(keys, vm, &request, &ticket) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_TICKET, "the coordinator cannot open the VM's ticket");
    }
    TRY(change_verify(&release, vm, &ticket, &change, ret_refusal));
    TRY(check_owners_policy(&release, node, &ticket, &change, ret_refusal));
    return backup_keys_seal(&release, vm, node, &ticket.secret, ret_sealed);
}

/* --- the last order, and repeating it --- */

const struct sent_order *key_release_last(struct key_release *keys, const struct vm *vm)
{
    return &record_get(keys, &vm->id)->order;
}

bool key_release_needs_closed_hosts(const struct key_release *keys, const struct vm *vm)
{
    const struct key_record *record = record_map_find(keys->records, &vm->id);

    return record && record->order.needs_closed_hosts;
}

void key_release_acknowledged(struct key_release *keys, const struct vm *vm)
{
    record_get(keys, &vm->id)->order.is_acknowledged = true;
}

void key_release_assume_lost(struct key_release *keys, const struct vm *vm)
{
    record_get(keys, &vm->id)->order.generation = 0;
}

void key_release_repeat(struct key_release *keys, const struct vm *vm, const struct node *node,
                        enum key_recipient recipient, uint64_t interval_ms)
{
    struct sent_order *order = &record_get(keys, &vm->id)->order;

    /* The node has this order, and each further release would be an entry in the audit log. */
    if (order->generation == vm->generation && !order->was_withheld &&
        share_waits_on(keys->waits, vm, node->id)) {
        order->attempted_ms = keys->context->now_ms;
    } else if (context_reaches(keys->context, node) &&
               context_is_due(keys->context, &order->attempted_ms, interval_ms)) {
        context_propose(keys->context, vm, node,
                        &(struct command){.kind = COMMAND_KEY_REISSUED,
                                          .vm.destination = recipient == KEY_FOR_DESTINATION});
    }
}

void key_release_request_proof(struct key_release *keys, const struct vm *vm)
{
    const struct node *node = registry_node(context_registry(keys->context), vm->owner.node);

    schedule_visit(&keys->context->schedule, &vm->id, keys->context->now_ms);
    keys->context->now_ms = keys->context->clock_ms();
    if (vm->state == VM_RUNNING && node && node->registration.id == vm->owner.registration) {
        /* A migration's order brings no proof, so there is no answer to wait for. */
        const bool is_first = TAKE(record_get(keys, &vm->id)->order.owes_proof);

        key_release_repeat(keys, vm, node, KEY_FOR_OWNER, is_first ? 0 : PROVE_AGAIN_MS);
    }
}

bool key_release_confirm_run(struct key_release *keys, const struct vm *vm)
{
    const struct key_record *record = record_map_find(keys->records, &vm->id);
    const bool is_in_doubt = vm->suspension.doubt == DOUBT_LAST_RUN ||
                             rollback_needs_consent(context_registry(keys->context), vm);

    if (!is_in_doubt || vm->state != VM_RUNNING || (record && record->order.attempted_ms != 0)) {
        return false;
    }
    key_release_request_proof(keys, vm);
    return true;
}
