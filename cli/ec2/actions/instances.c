#include "cli/ec2/actions/instances.h"

#include "cli/ec2/actions/catalog.h"
#include "cli/ec2/actions/metadata_options.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/model/instance_types.h"
#include "cli/ec2/model/team.h"

#include "lib/client/vm/vm_private.h"

#define INSTANCE_NOT_FOUND "InvalidInstanceID.NotFound"

enum { PROOF_WAIT_MS = 1000, PAUSE_MS = 5 };

static const char *text_or_null(const char *text)
{
    return *text ? text : NULL;
}

void ec2_state_write(struct ec2_listing *listing, const char *element, enum ec2_state state)
{
    ec2_xml_open(listing->xml, element);
    ec2_field_number(listing, "code", "instance-state-code", state);
    ec2_field(listing, "name", "instance-state-name", ec2_state_name(state));
    ec2_xml_close(listing->xml, element);
}

/* Terraform replaces an instance whose `security_groups` differ from the names here, and its launch
 * does not tell them from `vpc_security_group_ids`. Every action accepts a group's id as its name,
 * so Terraform gets back the words that it has used. */
void ec2_group_set_write(struct ec2_call *call, const Tccp__Ec2Instance *instance)
{
    const bool shows_ids = call->caller.is_terraform && instance->has_groups_by_id;

    ec2_xml_open(call->xml, "groupSet");
    for (size_t i = 0; i < instance->n_group_ids; i++) {
        const Tccp__Ec2Record *group =
            ec2_record_find(call->snapshot->records, EC2_GROUP, instance->group_ids[i]);
        const char *name = group ? group->group->name : NULL;

        ec2_xml_open(call->xml, "item");
        ec2_field(&call->listing, "groupId", "group-id", instance->group_ids[i]);
        ec2_field(&call->listing, NULL, "instance.group-id", instance->group_ids[i]);
        ec2_xml_text(call->xml, "groupName", shows_ids ? instance->group_ids[i] : name);
        ec2_field(&call->listing, NULL, "group-name", name);
        ec2_field(&call->listing, NULL, "instance.group-name", name);
        ec2_xml_close(call->xml, "item");
    }
    ec2_xml_close(call->xml, "groupSet");
}

const char *ec2_type_shown(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm)
{
    return vm && !vm_is_in(vm, WIRE_VM_DELETED)
               ? ec2_instance_type_of(instance->type, vm->vcpu_count, vm->memory_size)
               : instance->type;
}

static const Tccp__CardStatus *card_of(const Tccp__VmStatus *vm)
{
    return vm && vm->n_cards > 0 ? vm->cards[0] : NULL;
}

static bool has_nic(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm)
{
    return instance->ended_at_s == 0 && (vm ? vm->n_cards > 0 : *instance->network != '\0');
}

/* The fields that an instance shares with its NIC. */
static void addresses_write(struct ec2_call *call, const Tccp__Ec2Instance *instance,
                            const Tccp__VmStatus *vm)
{
    const Tccp__CardStatus *card = card_of(vm);
    struct ec2_listing *listing = &call->listing;

    ec2_field(listing, "subnetId", "subnet-id",
              ec2_subnet_id(card ? card->network : instance->network).text);
    ec2_field(listing, "vpcId", "vpc-id", EC2_VPC);
    if (card && *vm->private_network) {
        ec2_field(listing, "privateIpAddress", "private-ip-address", vm->private_address);
        ec2_field(listing, "privateDnsName", "private-dns-name", vm_private_name(vm).text);
    } else if (card) {
        ec2_field(listing, "privateIpAddress", "private-ip-address", text_or_null(card->address));
        /* It has no DNS name, but Ansible's inventory skips the instances that show none. */
        ec2_field(listing, "privateDnsName", "private-dns-name",
                  text_or_null(*card->address ? card->address : card->address6));
    }
    ec2_field(listing, "ipv6Address", "ipv6-address", card ? text_or_null(card->address6) : NULL);
    ec2_xml_flag(call->xml, "sourceDestCheck", true);
}

/* A member of a private network is reached from outside at its NIC's address. The NIC shows no
 * association for it, or Terraform would take it for `associate_public_ip_address`. */
static void outer_address_write(struct ec2_listing *listing, const Tccp__VmStatus *vm)
{
    const Tccp__CardStatus *card = card_of(vm);

    if (card && *vm->private_network) {
        ec2_field(listing, "ipAddress", "ip-address", card->address);
        ec2_field(listing, "dnsName", "dns-name", card->address);
    }
}

static void nic_write(struct ec2_call *call, const Tccp__Ec2Record *record,
                      const Tccp__VmStatus *vm)
{
    const Tccp__CardStatus *card = card_of(vm);
    struct ec2_listing *listing = &call->listing;

    ec2_field(listing, "networkInterfaceId", "network-interface-id",
              ec2_id_derive("eni-", record->id).text);
    ec2_field(listing, "status", "status", "in-use");
    ec2_field(listing, "macAddress", "mac-address", card ? card->mac : NULL);
    addresses_write(call, record->instance, vm);
    ec2_group_set_write(call, record->instance);
    ec2_xml_open(call->xml, "attachment");
    ec2_field(listing, "instanceId", "attachment.instance-id", record->id);
    writer_view(call->xml,
                view_string("<deviceIndex>0</deviceIndex><status>attached</status>"
                            "<deleteOnTermination>true</deleteOnTermination></attachment>"));
}

static void mapping_write(struct ec2_call *call, const Tccp__Ec2Record *instance,
                          const char *volume_id)
{
    const Tccp__Ec2Record *record = ec2_record_find(call->snapshot->records, EC2_VOLUME, volume_id);
    const Tccp__Ec2Volume *volume = record ? record->volume : NULL;

    if (!volume || (!volume->is_boot && strcmp(volume->instance_id, instance->id) != 0)) {
        return;
    }
    ec2_xml_open(call->xml, "item");
    ec2_field(&call->listing, "deviceName", "block-device-mapping.device-name",
              volume->is_boot ? EC2_ROOT_DEVICE : volume->device);
    ec2_xml_open(call->xml, "ebs");
    ec2_field(&call->listing, "volumeId", "block-device-mapping.volume-id", volume_id);
    ec2_xml_text(call->xml, "status", "attached");
    ec2_xml_time(call->xml, "attachTime", volume->attached_at_s);
    ec2_xml_flag(call->xml, "deleteOnTermination", volume->is_boot);
    writer_view(call->xml, view_string("</ebs></item>"));
}

static void reason_write(struct ec2_call *call, const Tccp__Ec2Record *record,
                         const Tccp__VmStatus *vm)
{
    const Tccp__Ec2Records *records = call->snapshot->records;
    const Tccp__Ec2Instance *instance = record->instance;
    struct writer *xml = call->xml;
    const char *code = "VmDetail", *message = vm ? text_or_null(vm->detail) : NULL;

    if (instance->failure) {
        code = instance->failure->code;
        message = instance->failure->message;
    } else if (!vm && !instance->terminates &&
               (instance->vm.len > 0 ? !ec2_is_administered(records, record)
                                     : !ec2_is_own_work(records, record))) {
        code = "OtherEndpoint";
        message = "Another endpoint of the account has yet to launch this VM, or to make you an "
                  "administrator.";
    } else if (!vm && instance->vm.len > 0 && !instance->terminates) {
        code = "VmUnknown";
        message =
            "The coordinator does not list this VM. `tccpctl vm disk copies` shows whether its "
            "disks still exist.";
    }
    if (message) {
        ec2_xml_open(xml, "stateReason");
        ec2_xml_text(xml, "code", code);
        ec2_xml_text(xml, "message", message);
        ec2_xml_close(xml, "stateReason");
    }
}

/* A client that polls should not have to wait for the keeper's next scan. */
static enum ec2_state state_observe(struct ec2_call *call, const Tccp__Ec2Record *record,
                                    const Tccp__VmStatus *vm)
{
    const enum ec2_state state = ec2_state_of(record->instance, vm);

    if (state == EC2_PENDING || state == EC2_SHUTTING_DOWN) {
        ec2_keeper_wake(call->keeper, record->id);
    }
    return state;
}

void ec2_instance_write(struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const Tccp__VmStatus *vm = ec2_cloud_vm(&call->cloud, record);
    const Tccp__Ec2Instance *instance = record->instance;
    struct ec2_listing *listing = &call->listing;

    ec2_field(listing, "instanceId", "instance-id", record->id);
    ec2_field(listing, "imageId", "image-id", instance->image_id);
    ec2_state_write(listing, "instanceState", state_observe(call, record, vm));
    reason_write(call, record, vm);
    ec2_field(listing, "instanceType", "instance-type", ec2_type_shown(instance, vm));
    ec2_field(listing, "keyName", "key-name", text_or_null(instance->key_name));
    ec2_field(listing, "clientToken", "client-token", text_or_null(record->client_token));
    ec2_field(listing, "architecture", "architecture", "x86_64");
    ec2_xml_time(call->xml, "launchTime", record->created_at_s);
    ec2_metadata_options_write(call->xml, "metadataOptions", instance);
    ec2_xml_open(call->xml, "placement");
    ec2_field(listing, "availabilityZone", "availability-zone", call->zone);
    writer_view(
        call->xml,
        view_string("<tenancy>default</tenancy></placement>"
                    "<monitoring><state>disabled</state></monitoring>"
                    "<enclaveOptions><enabled>false</enabled></enclaveOptions>"
                    "<hibernationOptions><configured>false</configured></hibernationOptions>"
                    "<ebsOptimized>false</ebsOptimized><rootDeviceType>ebs</rootDeviceType>"
                    "<rootDeviceName>" EC2_ROOT_DEVICE "</rootDeviceName><blockDeviceMapping>"));
    mapping_write(call, record, ec2_id_derive("vol-", record->id).text);
    for (size_t i = 0; vm && i < vm->n_second_disks; i++) {
        mapping_write(call, record, ec2_id_derive("vol-", vm->second_disks[i]->name).text);
    }
    writer_view(call->xml, view_string("</blockDeviceMapping><networkInterfaceSet>"));
    if (has_nic(instance, vm)) {
        ec2_xml_open(call->xml, "item");
        nic_write(call, record, vm);
        writer_view(call->xml, view_string("</item></networkInterfaceSet>"));
        addresses_write(call, instance, vm);
        outer_address_write(listing, vm);
    } else {
        ec2_xml_close(call->xml, "networkInterfaceSet");
    }
    ec2_group_set_write(call, instance);
    ec2_tags_write(listing, record);
}

/* NULL unless the request names exactly one instance. */
static const Tccp__Ec2Record *only_instance(const struct ec2_call *call)
{
    const struct ec2_listing *listing = &call->listing;

    return listing->selector_count != 1
               ? NULL
               : ec2_record_find(call->snapshot->records, EC2_INSTANCE,
                                 ec2_id_derive("i-", listing->selectors[0].text).text);
}

/* A waiter that sees "pending" sleeps for many seconds, although the proof is usually about to
 * come. */
static enum status proof_await(struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const uint64_t generation = record->instance->proven_generation;

    if (record->instance->failure ||
        state_observe(call, record, ec2_cloud_vm(&call->cloud, record)) != EC2_PENDING) {
        return STATUS_OK;
    }
    for (unsigned waited_ms = 0;
         waited_ms < PROOF_WAIT_MS && record && record->instance->proven_generation == generation;
         waited_ms += PAUSE_MS) {
        (void)ec2_call_wait(call, PAUSE_MS);
        record = only_instance(call);
    }
    return ec2_cloud_list_vms(&call->cloud, record);
}

/* Clients poll one instance at a time, and that needs only its VM. */
static enum status instances_list(struct ec2_call *call, const struct ec2_listing_kind *kind)
{
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, kind));
    record = only_instance(call);
    TRY(ec2_cloud_list_vms(&call->cloud, record));
    return record ? proof_await(call, record) : STATUS_OK;
}

enum status ec2_describe_instances(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "reservationSet", "InstanceId", NULL, INSTANCE_NOT_FOUND,
        "architecture availability-zone block-device-mapping.device-name "
        "block-device-mapping.volume-id client-token group-id group-name image-id instance-id "
        "instance-state-code instance-state-name instance-type instance.group-id "
        "instance.group-name "
        "ip-address ipv6-address key-name owner-id private-dns-name private-ip-address subnet-id "
        "tag-key vpc-id"};
    const Tccp__Ec2Record *record;

    TRY(instances_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_INSTANCE, &cursor));) {
        if (ec2_item_begin(&call->listing, record->id, NULL)) {
            ec2_xml_text(call->xml, "reservationId", ec2_id_derive("r-", record->id).text);
            ec2_field(&call->listing, "ownerId", "owner-id", EC2_ACCOUNT);
            writer_view(call->xml, view_string("<instancesSet><item>"));
            ec2_instance_write(call, record);
            writer_view(call->xml, view_string("</item></instancesSet>"));
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

static void status_write(struct ec2_listing *listing, const char *element, const char *filter,
                         const char *status)
{
    ec2_xml_open(listing->xml, element);
    ec2_field(listing, "status", filter, status);
    ec2_xml_close(listing->xml, element);
}

static void statuses_write(struct ec2_listing *listing, const Tccp__VmStatus *running_vm)
{
    const char *system = "not-applicable", *guest = system;

    if (running_vm) {
        const bool is_paused = vm_is_in(running_vm, WIRE_VM_PAUSED);

        system = is_paused || *running_vm->network_problem || *running_vm->disk_problem ||
                         wire_run_is_in_doubt(running_vm)
                     ? "impaired"
                     : "ok";
        guest = is_paused || *running_vm->boot_condition || running_vm->panicked_at_s != 0 ||
                        wire_verdict_of(running_vm->health) == VERDICT_UNHEALTHY
                    ? "impaired"
                    : "ok";
    }
    status_write(listing, "systemStatus", "system-status.status", system);
    status_write(listing, "instanceStatus", "instance-status.status", guest);
}

enum status ec2_describe_instance_status(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "instanceStatusSet", "InstanceId", NULL, INSTANCE_NOT_FOUND,
        "availability-zone instance-state-code instance-state-name instance-status.status "
        "system-status.status"};
    const bool includes_all = ec2_flag(call->in, "IncludeAllInstances");
    struct ec2_listing *listing = &call->listing;
    const Tccp__Ec2Record *record;

    TRY(instances_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_INSTANCE, &cursor));) {
        const Tccp__VmStatus *vm = ec2_cloud_vm(&call->cloud, record);
        enum ec2_state state;

        if (!ec2_item_begin(listing, record->id, NULL)) {
            continue;
        }
        state = state_observe(call, record, vm);
        if (!includes_all && state != EC2_RUNNING) {
            ec2_item_drop(listing);
            continue;
        }
        ec2_xml_text(call->xml, "instanceId", record->id);
        ec2_field(listing, "availabilityZone", "availability-zone", call->zone);
        ec2_state_write(listing, "instanceState", state);
        statuses_write(listing, state == EC2_RUNNING ? vm : NULL);
        ec2_item_end(listing);
    }
    return ec2_listing_close(listing);
}

enum status ec2_describe_network_interfaces(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "networkInterfaceSet", "NetworkInterfaceId", NULL, "InvalidNetworkInterfaceID.NotFound",
        "attachment.instance-id group-id group-name mac-address network-interface-id "
        "private-ip-address status subnet-id vpc-id"};
    const Tccp__Ec2Record *record;

    TRY(instances_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_INSTANCE, &cursor));) {
        const Tccp__VmStatus *vm = ec2_cloud_vm(&call->cloud, record);

        if (has_nic(record->instance, vm) &&
            ec2_item_begin(&call->listing, ec2_id_derive("eni-", record->id).text, NULL)) {
            nic_write(call, record, vm);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}
