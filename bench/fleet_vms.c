/* A host's VMs have no guest. It opens their orders, says that they run once it has their grants,
 * and answers each look at their health with a signed measurement in which nothing is found. */
#include "bench/fleet_host.h"

#include "bench/vm_copies.h"
#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/order/launch_proof.h"
#include "lib/protocol/vm/run_grant.h"
#include "lib/protocol/vm/vm_box.h"

#include <stdlib.h>
#include <string.h>

enum { MESSAGE_SIZE_MAX = 1 << 20, LISTED_COUNT_MAX = 1024, CPU_COUNT = 256 };

struct fleet_vm {
    struct fleet_vm *next;
    struct launched launched;
    struct secret box_key;
    struct bytes report;             /* `launched` with its signature; empty before the grant */
    const struct fleet_vm *original; /* of a copy, which uses its key; otherwise NULL */
};

static struct fleet_vm *vm_find(const struct fleet_host *host, const struct digest *id)
{
    struct fleet_vm *vm = host->vms;

    while (vm && !digest_equal(&vm->launched.vm, id)) {
        vm = vm->next;
    }
    return vm;
}

static void message_send(struct fleet_host *host, Tccp__NodeMessageKind kind,
                         const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    ASSERT(protobuf_pack(message, MESSAGE_SIZE_MAX, &bytes) == STATUS_OK);
    fleet_host_send(host, kind, bytes_view(&bytes));
}

static void running_report(struct fleet_host *host, const struct fleet_vm *vm)
{
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;

    if (vm->report.size > 0) {
        fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__LAUNCHED, bytes_view(&vm->report));
    }
    if (vm->original) {
        status.vm = protobuf_data(digest_view(&vm->launched.vm));
        status.generation = vm->launched.generation;
        status.disk_size = COPY_DISK_SIZE;
        message_send(host, TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, &status.base);
    }
}

void fleet_vms_report(struct fleet_host *host)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;
    Tccp__VmCopy copies[LISTED_COUNT_MAX], *list[LISTED_COUNT_MAX];
    const struct fleet_vm *vm;

    report.memory_size = UINT64_C(1) << 40;
    report.cpu_count = CPU_COUNT;
    report.accelerator = protobuf_string("tcg");
    report.guest_version = GUEST_VERSION_LATEST;
    report.cpu_level = CPU_LEVEL_COUNT - 1;
    report.firmwares = (1U << FIRMWARE_COUNT) - 1;
    report.health_version = HEALTH_VERSION_FIRST;
    report.networks = (char *[]){protobuf_string(COPY_NETWORK)};
    report.n_networks = 1;
    inventory.host = &report;
    inventory.copies = list;
    for (vm = host->vms; vm && inventory.n_copies < LISTED_COUNT_MAX; vm = vm->next) {
        Tccp__VmCopy *copy = &copies[inventory.n_copies];

        tccp__vm_copy__init(copy);
        copy->vm = protobuf_data(digest_view(&vm->launched.vm));
        copy->generation = vm->launched.generation;
        list[inventory.n_copies++] = copy;
    }
    message_send(host, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, &inventory.base);
    for (vm = host->vms; vm; vm = vm->next) {
        running_report(host, vm);
    }
}

static struct launched launched_of(const struct launch_order *order, const struct vm_secret *secret,
                                   const struct scope *scope)
{
    const struct order_header *header = &order->header;
    struct proof_fields fields = {
        .vm = header->vm, .generation = header->generation, .image = header->image};

    memcpy(fields.nonce, secret->nonce.data, sizeof fields.nonce);
    memcpy(fields.pseudonym, header->pseudonym, sizeof fields.pseudonym);
    return (struct launched){
        .order = order->digest,
        .vm = header->vm,
        .generation = header->generation,
        .registration = header->registration,
        .measurement = {order->manifest.disk.digest, order->manifest.kernel.digest,
                        order->manifest.initrd.digest, header->image},
        .proof = launch_proof_mac(secret->key, scope, &fields),
    };
}

static enum status take_order(struct fleet_host *host, struct view payload,
                              const struct scope *scope)
{
    OWN(public_key) struct public_key *tc_sign = NULL;
    OWN(launch_order) struct launch_order order = {0};
    OWN(vm_secret) struct vm_secret secret = {0};
    struct launch_policy policy;
    struct fleet_vm *vm;

    TRY(public_key_parse(perimeter_key_view(&host->fleet->trust.endorsement.tc_sign), &tc_sign));
    TRY(launch_order_check(payload,
                           &(struct order_expectation){*scope, tc_sign,
                                                       tpm_name_view(&host->node.ek_name),
                                                       host->registration_id},
                           &order, NULL));
    TRY(launch_order_open(&order, scope, 0, host->node.key.kem, &secret, &policy, NULL));
    vm = vm_find(host, &order.header.vm);
    if (!vm) {
        vm = calloc(1, sizeof *vm);
        ASSERT(vm);
        vm->next = host->vms;
        host->vms = vm;
        TRY(vm_box_key(secret.key, BOX_HEALTH, &order.header.vm, &vm->box_key));
    }
    bytes_free(&vm->report);
    vm->launched = launched_of(&order, &secret, scope);
    return STATUS_OK;
}

static enum status take_grant(struct fleet_host *host, struct view payload,
                              const struct scope *scope)
{
    const struct signer signer = signer_of_key(host->node.key.sign);
    struct fleet_vm *vm;
    struct digest id;

    TRY(run_grant_peek(payload, &id, NULL));
    vm = vm_find(host, &id);
    /* Its order was lost, and comes again. */
    if (vm) {
        if (vm->report.size == 0) {
            TRY(launched_make(&vm->launched, scope, &signer, &vm->report));
        }
        running_report(host, vm);
        host->fleet->counts.grants++;
    }
    return STATUS_OK;
}

static enum status take_look(struct fleet_host *host, struct view payload,
                             const struct scope *scope)
{
    const struct signer signer = signer_of_key(host->node.key.sign);
    struct health_reading readings[PROPERTY_COUNT] = {[PROPERTY_CPU].cpu_percent = 100};
    OWN(bytes) struct bytes bytes = {0};
    struct health_entropy entropy;
    struct health_order order;
    const struct fleet_vm *vm;

    TRY(health_order_parse(payload, &order, NULL));
    vm = vm_find(host, &order.vm);
    if (!vm) {
        return STATUS_NOT_FOUND;
    }
    readings[PROPERTY_STARTUP].startup = vm->launched.measurement;
    readings[PROPERTY_RUNTIME].boot =
        (struct kernel_boot){.place = order.vm, .constants = order.vm};
    entropy_fill(&entropy, sizeof entropy);
    TRY(health_measurement_make(&order, readings, secret_view(&(vm->original ?: vm)->box_key),
                                &entropy, scope, &signer, &bytes));
    fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, bytes_view(&bytes));
    host->fleet->counts.measurements++;
    return STATUS_OK;
}

/* Every image is found. The other commands concern guests and files, which do not exist here. */
static enum status handle_command(struct fleet_host *host, struct view payload)
{
    Tccp__VmCommand *command =
        (Tccp__VmCommand *)protobuf_unpack(&tccp__vm_command__descriptor, payload, payload.size);
    Tccp__FileFound found = TCCP__FILE_FOUND__INIT;
    OWN(bytes) struct bytes bytes = {0};

    if (!command) {
        return STATUS_MALFORMED;
    }
    if (command->action == TCCP__VM_ACTION__VM_ACTION_FIND_FILE) {
        found.search = command->vm;
        found.is_there = true;
        ASSERT(protobuf_pack(&found.base, payload.size, &bytes) == STATUS_OK);
        fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__FILE_FOUND, bytes_view(&bytes));
    }
    tccp__vm_command__free_unpacked(command, NULL);
    return STATUS_OK;
}

enum status fleet_vms_take(struct fleet_host *host, Tccp__NodeMessageKind kind, struct view payload)
{
    const struct scope scope = bundle_scope(host->fleet->bundle);

    return kind == TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER   ? take_order(host, payload, &scope)
           : kind == TCCP__NODE_MESSAGE_KIND__TOKEN_REPLY  ? fleet_token_receive(host, payload)
           : kind == TCCP__NODE_MESSAGE_KIND__RUN_GRANT    ? take_grant(host, payload, &scope)
           : kind == TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER ? take_look(host, payload, &scope)
           : kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND   ? handle_command(host, payload)
                                                           : STATUS_UNSUPPORTED;
}

void fleet_want_tokens(struct fleet *fleet, bool wants)
{
    fleet->wants_tokens = wants;
    for (size_t i = 0; wants && i < fleet->count; i++) {
        for (const struct fleet_vm *vm = fleet->hosts[i].vms; vm; vm = vm->next) {
            fleet_token_ask(&fleet->hosts[i], digest_view(&vm->launched.vm));
        }
    }
}

const struct digest *fleet_vm_at(const struct fleet_host *host, size_t position)
{
    const struct fleet_vm *vm = host->vms;

    for (; vm && position > 0; position--) {
        vm = vm->next;
    }
    return vm ? &vm->launched.vm : NULL;
}

void fleet_vms_forget(struct fleet_host *host)
{
    while (host->vms) {
        struct fleet_vm *vm = host->vms;

        host->vms = vm->next;
        secret_free(&vm->box_key);
        bytes_free(&vm->report);
        free(vm);
    }
}

/* --- copies --- */

static void copies_make(struct fleet_host *host, const struct fleet_vm *original)
{
    const struct scope scope = bundle_scope(host->fleet->bundle);
    const struct signer signer = signer_of_key(host->node.key.sign);
    const unsigned count = host->vms ? COPIES_PER_NODE - 1 : COPIES_PER_NODE;

    for (unsigned number = 0; number < count; number++) {
        struct fleet_vm *vm = malloc(sizeof *vm);

        ASSERT(vm);
        *vm = (struct fleet_vm){
            .next = host->vms, .launched = original->launched, .original = original};
        vm->launched.vm = vm_copy_id(host->registration_id, number);
        vm->launched.registration = host->registration_id;
        ASSERT(launched_make(&vm->launched, &scope, &signer, &vm->report) == STATUS_OK);
        host->vms = vm;
    }
    fleet_vms_report(host);
}

void fleet_copy_vm(struct fleet *fleet)
{
    const struct fleet_vm *original = NULL;

    for (size_t i = 0; i < fleet->count && !original; i++) {
        original = fleet->hosts[i].vms;
    }
    ASSERT(original);
    for (size_t i = 0; i < fleet->count; i++) {
        copies_make(&fleet->hosts[i], original);
    }
}

void fleet_set_writing(struct fleet *fleet, bool is_writing)
{
    fleet->is_writing = is_writing;
}

void fleet_vms_checkpoint(struct fleet_host *host)
{
    Tccp__DiskNotes message = TCCP__DISK_NOTES__INIT;
    Tccp__DiskNote notes[COPIES_PER_NODE], *list[COPIES_PER_NODE];
    Tccp__DiskState states[COPIES_PER_NODE];
    struct disk_state state = {.sequence = host->challenged_at_ms, .chain = {{1}}};

    for (const struct fleet_vm *vm = host->vms; vm && vm->original; vm = vm->next) {
        Tccp__DiskNote *note = &notes[message.n_notes];

        state.writer = vm->launched.generation;
        tccp__disk_note__init(note);
        note->vm = protobuf_data(digest_view(&vm->launched.vm));
        note->state = disk_state_to_message(&state, &states[message.n_notes]);
        list[message.n_notes++] = note;
    }
    message.notes = list;
    message_send(host, TCCP__NODE_MESSAGE_KIND__DISK_NOTES, &message.base);
}
