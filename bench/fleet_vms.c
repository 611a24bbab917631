/* A host's VMs have no guest. It opens their orders, says that they run once it has their grants,
 * and answers each look at their health with a signed measurement in which nothing is found. */
#include "bench/fleet_host.h"

#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/vm/launch_proof.h"
#include "lib/protocol/vm/run_grant.h"
#include "lib/protocol/vm/vm_box.h"

#include <stdlib.h>
#include <string.h>

enum { INVENTORY_SIZE_MAX = 1024, CPU_COUNT = 256 };

struct fleet_vm {
    struct fleet_vm *next;
    struct launched launched;
    struct secret box_key;
};

static struct fleet_vm *vm_find(const struct fleet_host *host, const struct digest *id)
{
    struct fleet_vm *vm = host->vms;

    while (vm && !digest_equal(&vm->launched.vm, id)) {
        vm = vm->next;
    }
    return vm;
}

void fleet_vms_report(struct fleet_host *host)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};

    report.memory_size = UINT64_C(1) << 40;
    report.cpu_count = CPU_COUNT;
    report.accelerator = protobuf_string("tcg");
    report.guest_version = GUEST_VERSION_SETUP;
    report.cpu_level = CPU_LEVEL_COUNT - 1;
    report.firmwares = (1U << FIRMWARE_COUNT) - 1;
    report.health_version = HEALTH_VERSION_FIRST;
    inventory.host = &report;
    ASSERT(protobuf_pack(&inventory.base, INVENTORY_SIZE_MAX, &bytes) == STATUS_OK);
    fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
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
    vm->launched = launched_of(&order, &secret, scope);
    return STATUS_OK;
}

static enum status take_grant(struct fleet_host *host, struct view payload,
                              const struct scope *scope)
{
    const struct signer signer = signer_of_key(host->node.key.sign);
    OWN(bytes) struct bytes bytes = {0};
    const struct fleet_vm *vm;
    struct digest id;

    TRY(run_grant_peek(payload, &id, NULL));
    vm = vm_find(host, &id);
    /* Its order was lost, and comes again. */
    if (vm) {
        TRY(launched_make(&vm->launched, scope, &signer, &bytes));
        fleet_host_send(host, TCCP__NODE_MESSAGE_KIND__LAUNCHED, bytes_view(&bytes));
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
    TRY(health_measurement_make(&order, readings, secret_view(&vm->box_key), &entropy, scope,
                                &signer, &bytes));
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
           : kind == TCCP__NODE_MESSAGE_KIND__RUN_GRANT    ? take_grant(host, payload, &scope)
           : kind == TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER ? take_look(host, payload, &scope)
           : kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND   ? handle_command(host, payload)
                                                           : STATUS_UNSUPPORTED;
}

void fleet_vms_forget(struct fleet_host *host)
{
    while (host->vms) {
        struct fleet_vm *vm = host->vms;

        host->vms = vm->next;
        secret_free(&vm->box_key);
        free(vm);
    }
}
