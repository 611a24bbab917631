#include "cli/ec2/actions/actions.h"

#include "cli/ec2/actions/catalog.h"
#include "cli/ec2/actions/group_rules.h"
#include "cli/ec2/actions/groups.h"
#include "cli/ec2/actions/images.h"
#include "cli/ec2/actions/instance_attributes.h"
#include "cli/ec2/actions/instance_power.h"
#include "cli/ec2/actions/instances.h"
#include "cli/ec2/actions/key_pairs.h"
#include "cli/ec2/actions/metadata_options.h"
#include "cli/ec2/actions/run_instances.h"
#include "cli/ec2/actions/snapshots.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/actions/volumes.h"
#include "cli/ec2/model/labels.h"

#include "lib/client/disk/disk_find.h"
#include "lib/transport/timer.h"

#include <stdio.h>

static const struct ec2_action {
    const char *name;
    enum status (*run)(struct ec2_call *call);
} actions[] = {
    {"AttachVolume", ec2_attach_volume},
    {"AuthorizeSecurityGroupEgress", ec2_authorize_security_group_egress},
    {"AuthorizeSecurityGroupIngress", ec2_authorize_security_group_ingress},
    {"CreateImage", ec2_create_image},
    {"CreateKeyPair", ec2_create_key_pair},
    {"CreateSecurityGroup", ec2_create_security_group},
    {"CreateSnapshot", ec2_create_snapshot},
    {"CreateTags", ec2_create_tags},
    {"CreateVolume", ec2_create_volume},
    {"DeleteKeyPair", ec2_delete_key_pair},
    {"DeleteSecurityGroup", ec2_delete_security_group},
    {"DeleteSnapshot", ec2_delete_snapshot},
    {"DeleteTags", ec2_delete_tags},
    {"DeleteVolume", ec2_delete_volume},
    {"DeregisterImage", ec2_deregister_image},
    {"DescribeAddresses", ec2_describe_addresses},
    {"DescribeAvailabilityZones", ec2_describe_availability_zones},
    {"DescribeImages", ec2_describe_images},
    {"DescribeInstanceAttribute", ec2_describe_instance_attribute},
    {"DescribeInstanceStatus", ec2_describe_instance_status},
    {"DescribeInstanceTypes", ec2_describe_instance_types},
    {"DescribeInstances", ec2_describe_instances},
    {"DescribeKeyPairs", ec2_describe_key_pairs},
    {"DescribeNetworkInterfaces", ec2_describe_network_interfaces},
    {"DescribeRegions", ec2_describe_regions},
    {"DescribeSecurityGroupRules", ec2_describe_security_group_rules},
    {"DescribeSecurityGroups", ec2_describe_security_groups},
    {"DescribeSnapshots", ec2_describe_snapshots},
    {"DescribeSubnets", ec2_describe_subnets},
    {"DescribeTags", ec2_describe_tags},
    {"DescribeVolumes", ec2_describe_volumes},
    {"DescribeVolumesModifications", ec2_describe_volumes_modifications},
    {"DescribeVpcAttribute", ec2_describe_vpc_attribute},
    {"DescribeVpcs", ec2_describe_vpcs},
    {"DetachVolume", ec2_detach_volume},
    {"GetCallerIdentity", ec2_get_caller_identity},
    {"GetConsoleOutput", ec2_get_console_output},
    {"ImportKeyPair", ec2_import_key_pair},
    {"ModifyInstanceAttribute", ec2_modify_instance_attribute},
    {"ModifyInstanceMetadataOptions", ec2_modify_instance_metadata_options},
    {"ModifyNetworkInterfaceAttribute", ec2_modify_network_interface_attribute},
    {"ModifySecurityGroupRules", ec2_modify_security_group_rules},
    {"ModifyVolume", ec2_modify_volume},
    {"RebootInstances", ec2_reboot_instances},
    {"RevokeSecurityGroupEgress", ec2_revoke_security_group_egress},
    {"RevokeSecurityGroupIngress", ec2_revoke_security_group_ingress},
    {"RunInstances", ec2_run_instances},
    {"StartInstances", ec2_start_instances},
    {"StopInstances", ec2_stop_instances},
    {"TerminateInstances", ec2_terminate_instances},
    {"UpdateSecurityGroupRuleDescriptionsEgress", ec2_update_rule_descriptions_egress},
    {"UpdateSecurityGroupRuleDescriptionsIngress", ec2_update_rule_descriptions_ingress},
};

/* These need neither records nor the coordinator. */
#define CONSTANT_ACTIONS                                                                           \
    "DescribeAddresses DescribeAvailabilityZones DescribeInstanceTypes DescribeRegions "           \
    "DescribeVpcAttribute DescribeVpcs GetCallerIdentity"

static enum status action_find(const char *name, struct ec2_error *error,
                               const struct ec2_action **ret_action)
{
    for (size_t i = 0; i < ARRAY_SIZE(actions); i++) {
        if (strcmp(actions[i].name, name) == 0) {
            *ret_action = &actions[i];
            return STATUS_OK;
        }
    }
    return ec2_fail(error, "InvalidAction", "tccp-ec2 does not support the action %.100s.", name);
}

static bool is_named(struct view body, const char *id)
{
    return ec2_kind_of_id(id) && memmem(body.data, body.size, id, strlen(id));
}

static enum status stray_refuse(struct ec2_call *call, const char *id, struct listed_owner owner)
{
    return ec2_fail(
        call->error, "UnauthorizedOperation",
        "%s exists, but this endpoint's account has no record of it. Its first owner is %s. If it "
        "is a team's, pass that team's --account and --team, once a member has run `tccp-ec2 team "
        "add` with your key. Otherwise its first owner can rebuild a lost record with --adopt.",
        id, listed_owner_text(owner).text);
}

/* A client that is told that an instance or a volume does not exist creates another. So this fails
 * if the request names one whose VM or disk exists without a record. */
static enum status strays_check(struct ec2_call *call, struct view body)
{
    const Tccp__Ec2Records *records = call->snapshot->records;

    TRY(ec2_cloud_list_vms(&call->cloud, NULL));
    TRY(ec2_cloud_list_disks(&call->cloud));
    for (size_t i = 0; i < call->cloud.vms->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = call->cloud.vms->vms->vms[i];

        if (is_named(body, vm->name) && !vm_is_in(vm, WIRE_VM_DELETED) &&
            !ec2_record_find(records, EC2_INSTANCE, vm->name) && ec2_labels_are_present(vm)) {
            return stray_refuse(call, vm->name, vm_listed_owner(vm));
        }
    }
    for (size_t i = 0; i < call->cloud.disks->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = call->cloud.disks->disks->disks[i];
        const struct ec2_id id = ec2_id_derive("vol-", disk->name);

        if (is_named(body, id.text) && !disk->removed &&
            !ec2_record_find(records, EC2_VOLUME, id.text)) {
            return stray_refuse(call, id.text, disk_listed_owner(disk));
        }
    }
    return STATUS_OK;
}

static enum status attempt(struct ec2_call *call, const struct ec2_action *action,
                           const char *request_id)
{
    TRY(ec2_words_have(CONSTANT_ACTIONS, action->name) ? STATUS_OK
                                                       : ec2_account_refresh(&call->cloud));
    ec2_call_renew(call);
    call->xml->size = 0;
    writer_format(call->xml, "<%sResponse xmlns=\"http://ec2.amazonaws.com/doc/2016-11-15/\">",
                  action->name);
    ec2_xml_text(call->xml, "requestId", request_id);
    TRY(action->run(call));
    writer_format(call->xml, "</%sResponse>\n", action->name);
    return STATUS_OK;
}

static void ec2_call_cleanup(struct ec2_call *call)
{
    ec2_cloud_close(&call->cloud);
    ec2_snapshot_release(call->snapshot);
}

enum status ec2_action_run(const struct ec2_site *site, struct ec2_keeper *keeper,
                           struct ec2_caller caller, struct view body, const char *request_id,
                           struct writer *xml, struct ec2_error *error)
{
    OWN(ec2_form) struct ec2_form *form = NULL;
    OWN(ec2_call)
    struct ec2_call call = {.site = site,
                            .keeper = keeper,
                            .caller = caller,
                            .xml = xml,
                            .error = error,
                            .snapshot = ec2_snapshot_take(site->store),
                            .cloud = {.site = site, .error = error},
                            .listing.xml = xml,
                            .begun_ms = time_boot_ms()};
    const struct ec2_action *action;
    enum status status;

    TRY(ec2_form_parse(body, error, &form));
    call.in.form = form;
    TRY(action_find(ec2_required(call.in, "Action"), error, &action));
    (void)ec2_text(call.in, "Version");
    call.is_dry_run = ec2_flag(call.in, "DryRun");
    (void)snprintf(call.zone, sizeof call.zone, "%sa", site->region);
    do {
        status = attempt(&call, action, request_id);
    } while (!call.has_committed && ec2_call_is_patient(&call) && ec2_error_take_conflict(error));
    if (strcmp(error->code, ec2_kind_names(EC2_INSTANCE)->not_found) == 0 ||
        strcmp(error->code, ec2_kind_names(EC2_VOLUME)->not_found) == 0) {
        const struct ec2_error absence = TAKE(*error);

        TRY(strays_check(&call, body));
        *error = absence;
    }
    TRY(status);
    return xml->status == STATUS_OK
               ? STATUS_OK
               : ec2_fail(error, "ResponseTooLarge", "The response is too large. Use MaxResults.");
}
