#include "cli/ec2/model/plan.h"

#include "cli/ec2/model/labels.h"
#include "cli/ec2/model/rules.h"

#include "lib/client/vm/vm_state.h"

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

/* After a recovery, the node may enforce wider rules than the partial ones that are listed. */
static bool firewall_differs(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                             const Tccp__VmStatus *vm)
{
    struct ec2_error error = {.code = ""};
    struct firewall wanted, actual;

    return vm->n_cards > 0 &&
           ec2_instance_firewall(records, instance, &wanted, &error) == STATUS_OK &&
           (vm->firewall_partial || firewall_parse(vm->allow, &actual, NULL) != STATUS_OK ||
            !firewall_equal(&wanted, &actual));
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
                           const Tccp__VmStatus *vm)
{
    const bool is_busy = vm_is_in(vm, WIRE_VM_LAUNCHING) || (vm->stop_pending && !vm_has_ended(vm));
    const bool is_attaching = instance->instance->n_attaching_ids > 0;
    const bool needs_proof =
        vm_is_in(vm, WIRE_VM_RUNNING) && ec2_state_of(instance->instance, vm) == EC2_PENDING;

    return (unsigned)firewall_differs(records, instance, vm) << EC2_STEP_ALLOW |
           (unsigned)needs_proof << EC2_STEP_PROVE |
           (unsigned)labels_differ(records, instance, vm) << EC2_STEP_LABEL |
           (unsigned)(is_attaching && !is_busy) << EC2_STEP_ATTACH |
           (unsigned)is_busy << EC2_STEP_WAIT;
}

unsigned ec2_steps_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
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
        return upkeep_due(records, instance, vm);
    }
    if (fields->ended_at_s != 0) {
        return (unsigned)(time_s > fields->ended_at_s + EC2_TERMINATED_VISIBLE_S)
               << EC2_STEP_FORGET;
    }
    if (vm || fields->terminates) {
        return 1U << EC2_STEP_FINISH;
    }
    return (unsigned)(fields->vm.len == 0) << EC2_STEP_LAUNCH;
}
