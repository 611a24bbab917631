#include "cli/ec2/model/plan.h"

#include "cli/ec2/model/labels.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"

#include "lib/client/vm/vm_state.h"

#include <string.h>

/* Another endpoint takes an attachment over after this time. */
enum { ATTACH_CLAIM_S = 120 };

const char *ec2_state_name(enum ec2_state state)
{
    switch (state) {
    case EC2_PENDING:
        return "pending";
    case EC2_RUNNING:
        return "running";
    case EC2_SHUTTING_DOWN:
        return "shutting-down";
    case EC2_TERMINATED:
        return "terminated";
    case EC2_STOPPING:
        return "stopping";
    case EC2_STOPPED:
        break;
    }
    return "stopped";
}

static bool is_proven(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm)
{
    const bool is_in_transit = vm_is_in(vm, WIRE_VM_MIGRATING) || vm_is_in(vm, WIRE_VM_RESUMING) ||
                               vm_is_in(vm, WIRE_VM_PAUSED);

    if (instance->proven_generation == 0) {
        return false;
    }
    return instance->proven_generation == vm->generation
               ? is_in_transit || vm_is_in(vm, WIRE_VM_RUNNING)
               : is_in_transit && instance->proven_generation + 1 == vm->generation;
}

enum ec2_state ec2_state_of(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm)
{
    /* It keeps its groups until its end is recorded, and clients delete those next. */
    if (instance->ended_at_s != 0) {
        return EC2_TERMINATED;
    }
    if (instance->terminates || (vm && vm_is_in(vm, WIRE_VM_DELETED))) {
        return EC2_SHUTTING_DOWN;
    }
    if (instance->vm.len == 0) {
        return EC2_PENDING;
    }
    /* A client would replace a terminated instance, but the disks of a forgotten VM may exist. */
    if (!vm || vm_has_ended(vm)) {
        return EC2_STOPPED;
    }
    if (vm->stop_pending || vm_is_being_saved(vm)) {
        return EC2_STOPPING;
    }
    return is_proven(instance, vm) ? EC2_RUNNING : EC2_PENDING;
}

bool ec2_firewall_is_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                         const Tccp__VmStatus *vm, struct firewall *ret_firewall)
{
    struct ec2_error error = {.code = ""};
    struct firewall actual;

    if (vm->n_cards == 0 ||
        ec2_instance_firewall(records, instance, ret_firewall, &error) != STATUS_OK) {
        return false;
    }
    if (firewall_parse(vm->allow, &actual, NULL) != STATUS_OK) {
        return !records->is_in_doubt;
    }
    if (records->is_in_doubt) {
        *ret_firewall = firewall_common(ret_firewall, &actual);
    }
    /* The VM's rules may be newer than records in doubt, so they stay until somebody revokes. */
    if (records->is_in_doubt && records->n_touched_ids == 0) {
        return false;
    }
    /* After a recovery, the node may enforce wider rules than the partial ones that are listed. */
    return vm->firewall_partial || !firewall_equal(ret_firewall, &actual);
}

size_t ec2_addresses_of(const Tccp__VmStatus *vm, const char *ret_addresses[EC2_ADDRESS_COUNT_MAX])
{
    size_t count = 0;

    for (size_t i = 0; vm && vm->n_cards > 0 && i < EC2_ADDRESS_COUNT_MAX; i++) {
        const char *text = i == 0 ? vm->cards[0]->address : vm->cards[0]->address6;
        struct ip_address address;

        if (ip_address_parse(view_string(text), &address)) {
            ret_addresses[count++] = text;
        }
    }
    return count;
}

static bool addresses_differ(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                             const Tccp__VmStatus *vm)
{
    const Tccp__Ec2Instance *fields = instance->instance;
    const char *addresses[EC2_ADDRESS_COUNT_MAX];
    const size_t count = ec2_addresses_of(vm, addresses);
    bool is_same = count == fields->n_addresses;

    for (size_t i = 0; is_same && i < count; i++) {
        is_same = strcmp(addresses[i], fields->addresses[i]) == 0;
    }
    return !is_same && ec2_is_named_by_rules(records, instance);
}

/* Two endpoints that attached the same volume could undo a detachment that came between them. */
static bool may_attach(const Tccp__Ec2Records *records, const Tccp__Ec2Instance *instance,
                       uint64_t time_s)
{
    const Tccp__Ec2Record *volume;

    if (instance->n_attaching_ids == 0) {
        return false;
    }
    volume = ec2_record_find(records, EC2_VOLUME, instance->attaching_ids[0]);
    return !volume || ec2_is_own_work(records, volume) ||
           time_s > volume->volume->attached_at_s + ATTACH_CLAIM_S;
}

/* The labels are not verified here, because nothing but their replacement depends on them. */
static bool labels_differ(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                          const Tccp__VmStatus *vm)
{
    struct signed_labels actual;
    struct vm_labels wanted;

    ec2_labels_make(records, instance, vm, &wanted);
    return signed_labels_parse(protobuf_view(vm->signed_labels), &actual, NULL) != STATUS_OK ||
           !vm_labels_equal(&wanted, &actual.labels);
}

static unsigned upkeep_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                           const Tccp__VmStatus *vm, uint64_t time_s)
{
    const bool is_busy = vm_is_in(vm, WIRE_VM_LAUNCHING) || (vm->stop_pending && !vm_has_ended(vm));
    const bool is_attaching = may_attach(records, instance->instance, time_s);
    const bool needs_proof =
        vm_is_in(vm, WIRE_VM_RUNNING) && ec2_state_of(instance->instance, vm) == EC2_PENDING;
    struct firewall firewall;

    return (unsigned)ec2_firewall_is_due(records, instance, vm, &firewall) << EC2_STEP_ALLOW |
           (unsigned)addresses_differ(records, instance, vm) << EC2_STEP_ADDRESS |
           (unsigned)ec2_owners_differ(records, instance) << EC2_STEP_OWNERS |
           (unsigned)needs_proof << EC2_STEP_PROVE |
           (unsigned)labels_differ(records, instance, vm) << EC2_STEP_LABEL |
           (unsigned)(is_attaching && !is_busy) << EC2_STEP_ATTACH |
           (unsigned)is_busy << EC2_STEP_WAIT;
}

static unsigned steps_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                          const Tccp__VmStatus *vm, uint64_t time_s)
{
    const Tccp__Ec2Instance *fields = instance->instance;
    const bool has_live_vm = vm && !vm_is_in(vm, WIRE_VM_DELETED);

    /* A launch that got no answer can take effect even after its instance was terminated. */
    if (has_live_vm && fields->vm.len == 0) {
        return 1U << EC2_STEP_BIND;
    }
    if (has_live_vm && fields->terminates) {
        return 1U << (vm_has_ended(vm)   ? EC2_STEP_DELETE
                      : vm->stop_pending ? EC2_STEP_WAIT
                                         : EC2_STEP_STOP);
    }
    if (has_live_vm) {
        return upkeep_due(records, instance, vm, time_s);
    }
    if (fields->ended_at_s != 0) {
        /* Only its creator could see a launch that has taken effect late. */
        const bool is_settled = fields->vm.len > 0 || ec2_may_conclude(records, instance);

        return (unsigned)(is_settled && time_s > fields->ended_at_s + EC2_TERMINATED_VISIBLE_S)
               << EC2_STEP_FORGET;
    }
    if (vm || fields->terminates) {
        return (unsigned)(vm || fields->vm.len == 0 || ec2_may_conclude(records, instance))
               << EC2_STEP_FINISH;
    }
    /* The addresses of a VM that the coordinator has forgotten can go to a stranger. */
    if (fields->n_addresses > 0 && ec2_may_conclude(records, instance)) {
        return 1U << EC2_STEP_ADDRESS;
    }
    return (unsigned)(fields->vm.len == 0 && ec2_is_own_work(records, instance)) << EC2_STEP_LAUNCH;
}

unsigned ec2_steps_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                       const Tccp__VmStatus *vm, uint64_t time_s)
{
    const unsigned need_confirmation = 1U << EC2_STEP_LAUNCH | 1U << EC2_STEP_OWNERS |
                                       1U << EC2_STEP_LABEL | 1U << EC2_STEP_ATTACH;
    const unsigned due = steps_due(records, instance, vm, time_s);

    return records->is_in_doubt ? due & ~need_confirmation : due;
}

const Tccp__Ec2Record *ec2_image_in_progress(const Tccp__Ec2Records *records,
                                             const char *instance_id)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_IMAGE, &cursor));) {
        if (!record->image->is_settled && !record->image->is_deregistered &&
            strcmp(record->image->instance_id, instance_id) == 0) {
            break;
        }
    }
    return record;
}
