#include "cli/ec2/service/snapshot_disks.h"

#include "cli/ec2/model/team.h"
#include "cli/ec2/service/progress.h"

#include "lib/client/vm/vm_state.h"

/* A request to the coordinator has long ended after this time. */
enum { REQUEST_S = 120 };

/* A boot disk's snapshots are listed only if its VM is asked for by itself. */
static enum status boot_disk_find(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                  const Tccp__Ec2Record *instance, struct ec2_volume_disk *disk)
{
    const Tccp__VmStatus *vm;

    TRY(ec2_cloud_list_vms(cloud, instance));
    vm = ec2_cloud_vm(cloud, instance);
    disk->is_hidden = !vm && !ec2_may_conclude(records, instance);
    if (vm && !vm_is_in(vm, WIRE_VM_DELETED)) {
        disk->listed = listed_disk_at(vm, LISTED_BOOT_DISK);
    }
    return STATUS_OK;
}

enum status ec2_volume_disk_find(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                 const char *volume_id, struct ec2_volume_disk *ret_disk)
{
    const Tccp__Ec2Record *volume = ec2_record_find(records, EC2_VOLUME, volume_id);
    const Tccp__Ec2Record *instance =
        ec2_record_find(records, EC2_INSTANCE, ec2_id_derive("i-", volume_id).text);
    const Tccp__LastingDisk *status = ec2_cloud_disk(cloud, records, volume_id);

    *ret_disk = (struct ec2_volume_disk){.is_hidden = false};
    if (volume && instance) {
        return boot_disk_find(cloud, records, instance, ret_disk);
    }
    if (!status) {
        ret_disk->is_hidden = volume && !ec2_is_administered(records, volume);
        return STATUS_OK;
    }
    ret_disk->listed = listed_disk_alone(status);
    if (status->vm.len == SHA256_SIZE) {
        /* It may have been attached with tccpctl, to a VM that has no record. */
        const Tccp__Ec2Record holder = {.instance = &(Tccp__Ec2Instance){.vm = status->vm}};

        TRY(ec2_cloud_list_vms(cloud, &holder));
        ret_disk->listed.vm = ec2_cloud_vm(cloud, &holder);
    }
    return STATUS_OK;
}

bool ec2_volume_snapshot_is_awaited(const Tccp__Ec2Record *record)
{
    return !record->volume_snapshot->was_requested && now_s() < record->created_at_s + REQUEST_S;
}

enum status ec2_disk_snapshot_delete(struct ec2_cloud *cloud, const struct listed_disk *disk,
                                     const char *name)
{
    const struct snapshot_set set = {1, {*disk}, {snapshot_find(disk->status, name)}};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code result;

    if (!set.snapshots[0]) {
        return STATUS_OK;
    }
    result = client_snapshot_delete(cloud->session, &set, &response);
    return session_refusal(cloud->session) == REFUSAL_NOT_FOUND && !*disk->name
               ? STATUS_OK
               : ec2_cloud_check(cloud, result);
}

enum status ec2_volume_snapshot_tidy(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                     const Tccp__Ec2Record *record)
{
    struct ec2_volume_disk disk;
    bool exists;

    TRY(ec2_cloud_list_disks(cloud));
    TRY(ec2_volume_disk_find(cloud, records, record->volume_snapshot->volume_id, &disk));
    exists = disk.listed.status && snapshot_find(disk.listed.status, record->id);
    /* The coordinator changes snapshots only through a VM. */
    if (exists ? !disk.listed.vm : disk.is_hidden || ec2_volume_snapshot_is_awaited(record)) {
        return STATUS_OK;
    }
    TRY(exists ? ec2_disk_snapshot_delete(cloud, &disk.listed, record->id) : STATUS_OK);
    return ec2_progress_record(cloud, record->id, ec2_progress_forget, NULL);
}
