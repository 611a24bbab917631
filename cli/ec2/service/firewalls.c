#include "cli/ec2/service/firewalls.h"

#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/rules.h"

#include "lib/client/vm/vm_change.h"

enum status ec2_firewall_update(struct ec2_cloud *cloud, const char *instance_id,
                                const Tccp__VmStatus *vm)
{
    /* The change keeps this endpoint's other threads from outdating the records meanwhile. */
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(cloud->site->store);
    const Tccp__Ec2Records *records = change.former;
    const Tccp__Ec2Record *instance = ec2_record_find(records, EC2_INSTANCE, instance_id);
    const struct firewall_basis basis = {records->founder, records->version};
    const struct hex_digest word = ec2_cloud_word(vm->vm);
    OWN(vm_result) struct vm_result result = {0};
    struct firewall firewall;

    if (!instance || !ec2_firewall_is_due(records, instance, vm, &firewall)) {
        return STATUS_OK;
    }
    return ec2_cloud_check(cloud,
                           client_vm_allow(cloud->session, &(struct vm_target){.word = word.text},
                                           &firewall, &basis, &result));
}

enum status ec2_firewalls_follow_groups(struct ec2_cloud *cloud)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(cloud->site->store);
    const Tccp__Ec2Record *instance;

    TRY(ec2_cloud_list_vms(cloud, NULL));
    for (size_t cursor = 0;
         (instance = ec2_record_next(snapshot->records, EC2_INSTANCE, &cursor));) {
        const Tccp__VmStatus *vm = ec2_cloud_vm(cloud, instance);

        if (vm && !instance->instance->terminates && !vm_is_in(vm, WIRE_VM_DELETED) &&
            ec2_rules_name_groups(snapshot->records, instance)) {
            TRY(ec2_cloud_connect(cloud));
            TRY(ec2_firewall_update(cloud, instance->id, vm));
        }
    }
    return STATUS_OK;
}
