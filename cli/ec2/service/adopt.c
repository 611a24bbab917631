#include "cli/ec2/service/adopt.h"

#include "cli/ec2/model/labels.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"

#include "lib/client/vm/owned_labels.h"

static bool id_is_of(const char *id, enum ec2_kind kind)
{
    return ec2_kind_of_id(id) == ec2_kind_names(kind);
}

static bool is_instance(const struct ec2_cloud *cloud, const Tccp__VmStatus *vm)
{
    return id_is_of(vm->name, EC2_INSTANCE) && !vm_is_in(vm, WIRE_VM_DELETED) &&
           ec2_cloud_is_own(cloud, vm->customer);
}

static bool is_volume(const struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                      const Tccp__LastingDisk *disk)
{
    const struct ec2_id id = ec2_id_derive("vol-", disk->name);

    return id_is_of(id.text, EC2_VOLUME) && !ec2_record_find(records, EC2_VOLUME, id.text) &&
           ec2_cloud_is_own(cloud, disk->customer) &&
           ec2_cloud_disk(cloud, records, id.text) == disk;
}

static Tccp__Ec2Volume *volume_add(Tccp__Ec2Records *records, const char *name)
{
    const struct ec2_id id = ec2_id_derive("vol-", name);
    Tccp__Ec2Record *record = ec2_record_find(records, EC2_VOLUME, id.text);
    Tccp__Ec2Volume volume = TCCP__EC2_VOLUME__INIT;

    volume.type = protobuf_string(EC2_DEFAULT_VOLUME_TYPE);
    volume.was_created = true;
    volume.attached_at_s = now_s();
    if (!record) {
        record = ec2_record_add(records, id.text, &volume.base, now_s());
        ec2_record_claim(records, record);
    }
    return record->volume;
}

static void volumes_attach(Tccp__Ec2Records *records, const Tccp__VmStatus *vm,
                           const struct vm_labels *labels)
{
    volume_add(records, vm->name)->is_boot = true;
    for (size_t i = 0; i < vm->n_second_disks; i++) {
        const char *name = vm->second_disks[i]->name;
        const Tccp__Ec2Record *record =
            ec2_record_find(records, EC2_VOLUME, ec2_id_derive("vol-", name).text);

        if (record) {
            ec2_string_set(&record->volume->instance_id, vm->name);
            ec2_string_set(&record->volume->device, ec2_labels_device(labels, name) ?: "");
        }
    }
}

static enum status instance_adopt(struct ec2_cloud *cloud, const Tccp__VmStatus *listed,
                                  Tccp__Ec2Records *records)
{
    const Tccp__Ec2Instance empty = TCCP__EC2_INSTANCE__INIT;
    OWN(owned_vm) struct owned_vm owned = {0};
    struct firewall firewall = {0};
    const Tccp__Ec2Record *group;
    Tccp__Ec2Record *record;
    struct vm_labels labels;
    const char *account;

    session_restart_timeout(cloud->session);
    TRY(ec2_cloud_open_vm(cloud, listed, &owned));
    TRY(ec2_cloud_check(cloud, owned_labels_read(&ec2_cloud_cli(cloud)->client, &owned, &labels)));
    account = ec2_labels_account(&labels);
    if (account && strcmp(account, hex_short(digest_view(&cloud->site->founder)).text) != 0) {
        return STATUS_OK;
    }
    if (!is_instance(cloud, owned.status) || ec2_record_find(records, EC2_INSTANCE, owned.name) ||
        (owned.status->n_cards > 0 &&
         firewall_parse(owned.status->allow, &firewall, NULL) != STATUS_OK)) {
        return ec2_fail(cloud->error, EC2_INTERNAL,
                        "the coordinator's account of %s is inconsistent", listed->name);
    }
    record = ec2_record_add(records, owned.name, &empty.base, now_s());
    ec2_record_claim(records, record);
    ec2_labels_restore(&labels, record);
    ec2_bytes_set(&record->instance->vm, digest_view(&owned.id));
    ec2_string_set(&record->instance->network,
                   owned.settings.network_count > 0 ? owned.settings.networks[0] : "");
    group = ec2_group_add(records, phrase_of("adopted-%s", owned.name).text,
                          "The rules that this instance had when it was adopted", &firewall,
                          ec2_id_seed(), now_s());
    ec2_strings_add(&record->instance->n_group_ids, &record->instance->group_ids, group->id);
    volumes_attach(records, owned.status, &labels);
    return STATUS_OK;
}

static enum status adoption_check(struct ec2_cloud *cloud, const char *name)
{
    return cloud->site->may_adopt
               ? STATUS_OK
               : ec2_fail(
                     cloud->error, "IncorrectState",
                     "the coordinator has no records for your key, but an endpoint has created %s. "
                     "In a team, pass --account and --team. Otherwise start that endpoint once, "
                     "name its file with --state, or rebuild the records with --adopt",
                     name);
}

enum status ec2_records_adopt(struct ec2_cloud *cloud, Tccp__Ec2Records *records)
{
    TRY(ec2_cloud_list_vms(cloud, NULL));
    TRY(ec2_cloud_list_disks(cloud));
    for (size_t i = 0; i < cloud->disks->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = cloud->disks->disks->disks[i];

        if (is_volume(cloud, records, disk)) {
            TRY(adoption_check(cloud, ec2_id_derive("vol-", disk->name).text));
            (void)volume_add(records, disk->name);
        }
    }
    for (size_t i = 0; i < cloud->vms->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = cloud->vms->vms->vms[i];

        if (is_instance(cloud, vm) && !ec2_record_find(records, EC2_INSTANCE, vm->name)) {
            TRY(adoption_check(cloud, vm->name));
            TRY(instance_adopt(cloud, vm, records));
        }
    }
    return STATUS_OK;
}

enum status ec2_records_begin(struct ec2_cloud *cloud, Tccp__Ec2Records *records)
{
    (void)ec2_group_add(records, EC2_DEFAULT_GROUP, "For instances that name no other group", NULL,
                        ec2_id_seed(), now_s());
    return ec2_records_adopt(cloud, records);
}
