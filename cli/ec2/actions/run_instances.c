#include "cli/ec2/actions/run_instances.h"

#include "cli/ec2/actions/catalog.h"
#include "cli/ec2/actions/group_rules.h"
#include "cli/ec2/actions/groups.h"
#include "cli/ec2/actions/instances.h"
#include "cli/ec2/actions/metadata_options.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/actions/volumes.h"
#include "cli/ec2/model/instance_types.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/images.h"

#include "lib/base/log.h"
#include "lib/client/vm/owned_labels.h"

#include <stdatomic.h>
#include <stdio.h>

enum { RUN_COUNT_MAX = 50, MAPPING_COUNT_MAX = 64, PAUSE_MS = 5 };

struct run_request {
    struct ec2_call *call;
    struct ec2_fields nic;
    struct bytes user_data;
    struct digest image;
    char network[NAME_LENGTH_MAX + 1], private_network[NAME_LENGTH_MAX + 1];
    Tccp__Ec2Instance instance; /* These two are copied for each instance, and own nothing. */
    Tccp__Ec2Volume boot_volume;
    size_t min_count, max_count, count;
    size_t group_id_count, group_name_count;
    bool is_retry;
    struct ec2_id ids[RUN_COUNT_MAX];
};

static void run_request_cleanup(struct run_request *run)
{
    wiped_bytes_cleanup(&run->user_data);
}

/* Clients send these whether their users want them or not. Only what is true anyway is accepted. */
static void defaults_read(struct run_request *run)
{
    const struct ec2_fields in = run->call->in;

    (void)ec2_choice(in, "CreditSpecification.CpuCredits", "standard unlimited");
    (void)ec2_choice(in, "EbsOptimized", "false");
    (void)ec2_choice(in, "EnclaveOptions.Enabled", "false");
    (void)ec2_choice(in, "HibernationOptions.Configured", "false");
    (void)ec2_choice(in, "InstanceInitiatedShutdownBehavior", "stop");
    (void)ec2_choice(in, "Monitoring.Enabled", "false");
    (void)ec2_choice(in, "Placement.AvailabilityZone", run->call->zone);
    (void)ec2_choice(in, "Placement.Tenancy", "default");
    (void)ec2_count(in, "NetworkInterface", 1);
    (void)ec2_choice(run->nic, "AssociatePublicIpAddress", "false");
    (void)ec2_choice(run->nic, "DeleteOnTermination", "true");
    (void)ec2_choice(run->nic, "DeviceIndex", "0");
}

static void boot_volume_read(struct run_request *run)
{
    const struct ec2_fields mapping = ec2_item(run->call->in, "BlockDeviceMapping", 0);
    const size_t count = ec2_count(run->call->in, "BlockDeviceMapping", MAPPING_COUNT_MAX);

    if (count > 1 ||
        (count == 1 && strcmp(ec2_required(mapping, "DeviceName"), EC2_ROOT_DEVICE) != 0)) {
        ec2_error_set(run->call->error, EC2_UNSUPPORTED,
                      "BlockDeviceMapping can describe only the root device " EC2_ROOT_DEVICE
                      ". Add other volumes with CreateVolume and AttachVolume.");
    }
    (void)ec2_choice(mapping, "Ebs.DeleteOnTermination", "true");
    ec2_encryption_read(run->call, mapping, "Ebs.Encrypted", &run->boot_volume);
    run->boot_volume.type = protobuf_string(ec2_choice(mapping, "Ebs.VolumeType", EC2_VOLUME_TYPES)
                                                ?: EC2_DEFAULT_VOLUME_TYPE);
    run->boot_volume.size_gib = ec2_size_gib_read(mapping, "Ebs.VolumeSize");
    run->boot_volume.is_boot = true;
    run->boot_volume.attached_at_s = now_s();
    run->instance.disk_size = run->boot_volume.size_gib << 30;
}

static void group_words_count(struct run_request *run, struct ec2_fields fields, const char *list)
{
    for (size_t i = ec2_count(fields, list, EC2_INSTANCE_GROUP_COUNT_MAX); i-- > 0;) {
        if (view_begins_with(view_string(ec2_text_at(fields, list, i)), "sg-")) {
            run->group_id_count++;
        } else {
            run->group_name_count++;
        }
    }
}

static enum status parameters_read(struct run_request *run)
{
    const struct ec2_fields in = run->call->in;
    Tccp__Ec2Instance *instance = &run->instance;

    defaults_read(run);
    boot_volume_read(run);
    ec2_tags_expect(run->call, "instance volume");
    run->min_count = (size_t)ec2_number(in, "MinCount", 1, RUN_COUNT_MAX, 1);
    run->max_count = (size_t)ec2_number(in, "MaxCount", (int64_t)run->min_count, RUN_COUNT_MAX,
                                        (int64_t)run->min_count);
    run->user_data = ec2_base64(in, "UserData", BOOT_USER_DATA_SIZE_MAX);
    instance->user_data = protobuf_data(bytes_view(&run->user_data));
    instance->has_user_data = run->user_data.size > 0;
    instance->image_id = protobuf_string(ec2_required(in, "ImageId"));
    instance->type = protobuf_string(ec2_text(in, "InstanceType") ?: EC2_DEFAULT_TYPE);
    instance->key_name = protobuf_string(ec2_line(in, "KeyName"));
    instance->disables_termination = ec2_flag(in, "DisableApiTermination");
    instance->disables_stop = ec2_flag(in, "DisableApiStop");
    group_words_count(run, in, "SecurityGroup");
    group_words_count(run, in, "SecurityGroupId");
    group_words_count(run, run->nic, "SecurityGroupId");
    instance->has_groups_by_id =
        run->call->caller.is_terraform && run->group_id_count > 0 && run->group_name_count == 0;
    ec2_metadata_options_read(run->call, ec2_member(in, "MetadataOptions"), instance);
    return ec2_type_check(run->call, instance->type);
}

static enum status image_read(struct run_request *run, const char *subnet_id)
{
    struct ec2_call *call = run->call;
    OWN(vm_file) struct vm_file file = {.name = ""};
    const struct vm_launch_request *request = &file.input.request;
    const struct vm_settings *settings = &request->spec.settings;
    const enum exit_code result = ec2_image_open(
        ec2_cloud_cli(&call->cloud), call->site->image_directory, run->instance.image_id, &file);
    const char *network;

    if (result == EXIT_NOT_FOUND) {
        return ec2_fail(call->error, "InvalidAMIID.NotFound", "%s; %s", call->cloud.failure.text,
                        call->cloud.failure.hint);
    }
    TRY(ec2_cloud_check(&call->cloud, result));
    run->image = file.source.image.image;
    run->instance.image = protobuf_data(digest_view(&run->image));
    run->instance.needs_host_profile = request->proof_demand != PROFILE_OPTIONAL;
    run->instance.needs_strict = profile_demand_is_strict(request->proof_demand);
    TRY(ec2_network_choose(call, subnet_id,
                           settings->network_count > 0 ? settings->networks[0] : NULL, &network));
    (void)snprintf(run->network, sizeof run->network, "%s", network);
    run->instance.network = run->network;
    (void)snprintf(run->private_network, sizeof run->private_network, "%s",
                   settings->policy.private_network);
    run->instance.private_network = run->private_network;
    TRY(*run->private_network ? ec2_cloud_list_vms(&call->cloud, NULL) : STATUS_OK);
    run->instance.address_count = ec2_network_address_count(call, network);
    return ec2_cloud_check(&call->cloud, owned_labels_require_level(call->cloud.session));
}

/* NULL, or why Terraform might replace this instance at every run. */
static const char *instability_of(const struct run_request *run, const char *subnet_id)
{
    if (!subnet_id && *run->network) {
        return "Set subnet_id. Without it, the provider does not send associate_public_ip_address, "
               "and would replace the instance at every run if that is true.";
    }
    if (run->group_id_count > 0 && run->group_name_count > 0) {
        return "Put all groups into vpc_security_group_ids. With both names and ids, the "
               "provider would replace the instance at every run.";
    }
    return NULL;
}

/* Release 0.4.0 has accepted these launches, so they are refused only on request. */
static enum status stability_check(const struct run_request *run, const char *subnet_id)
{
    static _Atomic(const char *) last_warning;
    const char *advice = run->call->caller.is_terraform ? instability_of(run, subnet_id) : NULL;

    if (advice && run->call->site->requires_subnet) {
        return ec2_fail(run->call->error, "InvalidParameterCombination", "%s", advice);
    }
    if (advice && atomic_exchange(&last_warning, advice) != advice) {
        log_event(LOG_WARNING, "unstable-launch",
                  "detail=\"%s --require-subnet refuses such launches.\"", advice);
    }
    return STATUS_OK;
}

/* A private network has one first owner, so another key would get a second one of the same name. */
static enum status private_network_check(const struct run_request *run,
                                         const Tccp__Ec2Records *records)
{
    const char *name = run->private_network;
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; *name && (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        const Tccp__VmStatus *vm = ec2_cloud_vm(&run->call->cloud, record);

        if (!record->instance->terminates && strcmp(record->creator, records->own_key) != 0 &&
            strcmp(vm ? vm->private_network : record->instance->private_network, name) == 0) {
            return ec2_fail(run->call->error, "OperationNotPermitted",
                            "%s is in the private network %s of the key %s, which a VM of another "
                            "key cannot join. Launch through an endpoint with that key, or use an "
                            "image whose file names another network.",
                            record->id, name, record->creator);
        }
    }
    return STATUS_OK;
}

static enum status instance_add(struct run_request *run, Tccp__Ec2Records *records)
{
    struct ec2_call *call = run->call;
    const struct ec2_id id = ec2_id_make("i-", ec2_id_seed());
    Tccp__Ec2Record *record = ec2_record_add(records, id.text, &run->instance.base, now_s());
    Tccp__Ec2Instance *instance = record->instance;
    const Tccp__Ec2Record *key_pair = ec2_record_named(records, EC2_KEY_PAIR, instance->key_name);
    const Tccp__Ec2Record *default_group = ec2_record_named(records, EC2_GROUP, EC2_DEFAULT_GROUP);

    run->ids[run->count++] = id;
    ec2_record_claim(records, record);
    if (*instance->key_name && !key_pair) {
        return ec2_fail(call->error, "InvalidKeyPair.NotFound",
                        "The key pair '%s' does not exist. ImportKeyPair adds one.",
                        instance->key_name);
    }
    ec2_string_set(&instance->ssh_key, key_pair ? key_pair->key_pair->public_key : "");
    TRY(ec2_groups_assign(call, records, call->in, "SecurityGroupId", instance));
    TRY(ec2_groups_assign(call, records, call->in, "SecurityGroup", instance));
    TRY(ec2_groups_assign(call, records, run->nic, "SecurityGroupId", instance));
    if (instance->n_group_ids == 0 && default_group) {
        ec2_strings_add(&instance->n_group_ids, &instance->group_ids, default_group->id);
    }
    ec2_token_store(call, record);
    TRY(ec2_tags_apply(call, record));
    return ec2_tags_apply(call, ec2_record_add(records, ec2_id_derive("vol-", id.text).text,
                                               &run->boot_volume.base, now_s()));
}

/* Returns whether it has taken a launch over from another endpoint of the same key. */
static bool retry_collect(struct run_request *run, const Tccp__Ec2Records *records)
{
    Tccp__Ec2Record *record;
    bool has_claimed = false;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        if (run->count == RUN_COUNT_MAX || !ec2_token_matches(run->call, record)) {
            continue;
        }
        run->ids[run->count++] = ec2_id_derive("i-", record->id);
        if (record->instance->vm.len == 0 && !ec2_is_own_work(records, record) &&
            strcmp(record->creator, records->own_key) == 0) {
            ec2_record_claim(records, record);
            has_claimed = true;
        }
    }
    return has_claimed;
}

/* A retry must succeed even if the image, the key pair or a group has gone meanwhile. */
static enum status instances_store(struct run_request *run)
{
    struct ec2_call *call = run->call;
    const char *subnet_id = ec2_text(run->nic, "SubnetId") ?: ec2_text(call->in, "SubnetId");
    OWN(ec2_change) struct ec2_change change = {0};
    bool is_retry;

    TRY(ec2_token_check(call, call->snapshot->records, EC2_INSTANCE, &is_retry));
    TRY(is_retry ? STATUS_OK : image_read(run, subnet_id));
    change = ec2_change_begin(call->site->store);
    if (!is_retry) {
        TRY(ec2_token_check(call, change.records, EC2_INSTANCE, &is_retry));
    }
    if (is_retry) {
        run->is_retry = true;
        ec2_call_renew(call);
        return retry_collect(run, change.records)
                   ? ec2_change_commit(&change, &call->cloud, EC2_BY_KEEPER)
                   : STATUS_OK;
    }
    TRY(ec2_doubt_check(change.records, "launch an instance", call->error));
    TRY(stability_check(run, subnet_id));
    TRY(private_network_check(run, change.records));
    while (run->count < run->max_count) {
        TRY(instance_add(run, change.records));
    }
    TRY(ec2_rules_check(change.records, run->ids[0], call->error));
    return ec2_call_commit(call, &change);
}

static const Tccp__Ec2Record *instance_at(const struct run_request *run,
                                          const Tccp__Ec2Records *records, size_t index)
{
    return ec2_record_find(records, EC2_INSTANCE, run->ids[index].text);
}

static const Tccp__Ec2Failure *launch_failure_of(const Tccp__Ec2Record *record)
{
    return record->instance->vm.len == 0 ? record->instance->failure : NULL;
}

/* The coordinator accepts or refuses a launch long before the VM runs, and clients expect to hear
 * of a refusal. Only the upload of an image outlasts this wait. */
static void launches_await(const struct run_request *run)
{
    for (size_t i = 0; i < run->count; i++) {
        ec2_keeper_wake(run->call->keeper, run->ids[i].text);
    }
    for (size_t i = 0; i < run->count;) {
        const Tccp__Ec2Record *record = instance_at(run, run->call->snapshot->records, i);

        if (!record || record->instance->vm.len > 0 || record->instance->terminates) {
            i++;
        } else if (!ec2_call_wait(run->call, PAUSE_MS)) {
            return;
        }
    }
}

static enum status terminations_store(const struct run_request *run)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(run->call->site->store);

    for (size_t i = 0; i < run->count; i++) {
        const Tccp__Ec2Record *record = instance_at(run, change.records, i);

        if (record) {
            record->instance->terminates = true;
        }
    }
    return ec2_change_commit(&change, &run->call->cloud, EC2_BY_USER);
}

/* If fewer than MinCount could be launched, the others are terminated and the request fails. A
 * retry terminates nothing, because an earlier answer may have named instances that are in use by
 * now. */
static enum status minimum_check(const struct run_request *run)
{
    struct ec2_call *call = run->call;
    const Tccp__Ec2Failure *failure = NULL;
    size_t failed_count = 0;
    bool has_survivor = false;

    for (size_t i = 0; i < run->count; i++) {
        const Tccp__Ec2Record *record = instance_at(run, call->snapshot->records, i);

        if (record && launch_failure_of(record)) {
            failure = launch_failure_of(record);
            failed_count++;
        } else if (record && !record->instance->terminates) {
            has_survivor = true;
        }
    }
    if (!failure || run->max_count - failed_count >= run->min_count ||
        (run->is_retry && has_survivor)) {
        return STATUS_OK;
    }
    while (terminations_store(run) != STATUS_OK) {
        TRY(ec2_error_take_conflict(call->error) ? ec2_account_refresh(&call->cloud)
                                                 : STATUS_REFUSED);
    }
    for (size_t i = 0; i < run->count; i++) {
        ec2_keeper_wake(call->keeper, run->ids[i].text);
    }
    return ec2_fail(call->error, failure->code, "%s", failure->message);
}

enum status ec2_run_instances(struct ec2_call *call)
{
    OWN(run_request)
    struct run_request run = {.call = call,
                              .nic = ec2_item(call->in, "NetworkInterface", 0),
                              .instance = TCCP__EC2_INSTANCE__INIT,
                              .boot_volume = TCCP__EC2_VOLUME__INIT};

    TRY(parameters_read(&run));
    TRY(instances_store(&run));
    launches_await(&run);
    TRY(minimum_check(&run));
    TRY(ec2_cloud_list_vms(&call->cloud,
                           run.count == 1 ? instance_at(&run, call->snapshot->records, 0) : NULL));
    ec2_xml_text(call->xml, "reservationId", ec2_id_derive("r-", run.ids[0].text).text);
    ec2_xml_text(call->xml, "ownerId", EC2_ACCOUNT);
    ec2_xml_open(call->xml, "instancesSet");
    for (size_t i = 0; i < run.count; i++) {
        const Tccp__Ec2Record *record = instance_at(&run, call->snapshot->records, i);

        if (record && !launch_failure_of(record)) {
            ec2_xml_open(call->xml, "item");
            ec2_instance_write(call, record);
            ec2_xml_close(call->xml, "item");
        }
    }
    ec2_xml_close(call->xml, "instancesSet");
    return STATUS_OK;
}
