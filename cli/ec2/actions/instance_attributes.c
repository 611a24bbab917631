#include "cli/ec2/actions/instance_attributes.h"

#include "cli/ec2/actions/catalog.h"
#include "cli/ec2/actions/group_rules.h"
#include "cli/ec2/actions/groups.h"
#include "cli/ec2/actions/instances.h"
#include "cli/ec2/model/instance_types.h"

#include "lib/client/launch/policy_update.h"
#include "lib/client/vm/console_stream.h"
#include "lib/client/vm/vm_change.h"

enum { CONSOLE_LINE_COUNT = 1000, CONSOLE_SIZE_MAX = 64 * 1024 };

struct named_instance {
    struct ec2_id id;
    const Tccp__Ec2Record *record; /* in the snapshot */
    const Tccp__VmStatus *vm;      /* NULL unless it has a live one */
};

static enum status instance_find(struct ec2_call *call, const char *id,
                                 struct named_instance *ret_instance)
{
    Tccp__Ec2Record *record;
    const Tccp__VmStatus *vm;

    TRY(ec2_call_find(call, call->snapshot->records, EC2_INSTANCE, id, &record));
    TRY(ec2_cloud_list_vms(&call->cloud, record));
    vm = ec2_cloud_vm(&call->cloud, record);
    *ret_instance = (struct named_instance){ec2_id_derive("i-", id), record,
                                            vm && !vm_is_in(vm, WIRE_VM_DELETED) ? vm : NULL};
    return STATUS_OK;
}

/* What the image's file has supplied is left out, because clients compare this with their own. */
static enum status user_data_write(struct ec2_call *call, const struct named_instance *instance)
{
    struct boot_data boot = {.user_data = protobuf_view(instance->record->instance->user_data)};
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(owned_vm) struct owned_vm owned = {0};

    if (instance->vm && instance->record->instance->has_user_data) {
        TRY(ec2_cloud_open_vm(&call->cloud, instance->vm, &owned));
        TRY(ec2_cloud_check(&call->cloud,
                            client_check(&call->cloud.cli.client, "read the user data",
                                         owned_vm_open_boot_data(&owned, &plaintext, &boot))));
    }
    if (boot.user_data.size > 0) {
        ec2_xml_base64(call->xml, "value", boot.user_data);
    }
    return STATUS_OK;
}

/* NULL for the attributes that are no plain text. */
static const char *attribute_text(const char *name, const struct named_instance *instance)
{
    const Tccp__Ec2Instance *fields = instance->record->instance;
    const char *const values[][2] = {
        {"disableApiStop", fields->disables_stop ? "true" : "false"},
        {"disableApiTermination", fields->disables_termination ? "true" : "false"},
        {"ebsOptimized", "false"},
        {"instanceInitiatedShutdownBehavior", "stop"},
        {"instanceType", ec2_type_shown(fields, instance->vm)},
        {"rootDeviceName", EC2_ROOT_DEVICE},
        {"sourceDestCheck", "true"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        if (strcmp(values[i][0], name) == 0) {
            return values[i][1];
        }
    }
    return NULL;
}

enum status ec2_describe_instance_attribute(struct ec2_call *call)
{
    const char *name = ec2_required(call->in, "Attribute");
    struct named_instance instance;

    (void)ec2_choice(
        call->in, "Attribute",
        "disableApiStop disableApiTermination ebsOptimized groupSet "
        "instanceInitiatedShutdownBehavior instanceType rootDeviceName sourceDestCheck userData");
    TRY(instance_find(call, ec2_required(call->in, "InstanceId"), &instance));
    TRY(ec2_call_proceed(call));
    ec2_xml_text(call->xml, "instanceId", instance.id.text);
    if (strcmp(name, "groupSet") == 0) {
        ec2_group_set_write(call, instance.record->instance);
        return STATUS_OK;
    }
    ec2_xml_open(call->xml, name);
    ec2_xml_text(call->xml, "value", attribute_text(name, &instance));
    TRY(strcmp(name, "userData") == 0 ? user_data_write(call, &instance) : STATUS_OK);
    ec2_xml_close(call->xml, name);
    return STATUS_OK;
}

static enum status instance_edit(struct ec2_call *call, const struct named_instance *instance,
                                 struct ec2_change *change, Tccp__Ec2Instance **ret_fields)
{
    Tccp__Ec2Record *record;

    *change = ec2_change_begin(call->site->store);
    TRY(ec2_call_find(call, change->records, EC2_INSTANCE, instance->id.text, &record));
    *ret_fields = record->instance;
    return STATUS_OK;
}

static enum status edit_finish(struct ec2_call *call, const struct named_instance *instance,
                               struct ec2_change *change)
{
    TRY(ec2_call_commit(call, change));
    ec2_keeper_wake(call->keeper, instance->id.text);
    ec2_xml_flag(call->xml, "return", true);
    return STATUS_OK;
}

static enum status stopped_check(struct ec2_call *call, const struct named_instance *instance)
{
    if (!instance->vm || ec2_state_of(instance->record->instance, instance->vm) != EC2_STOPPED) {
        return ec2_fail(call->error, "IncorrectInstanceState", "%s has to be stopped first.",
                        instance->id.text);
    }
    return ec2_call_proceed(call);
}

static enum status type_set(struct ec2_call *call, const struct named_instance *instance,
                            const char *parameter)
{
    const char *name = ec2_required(call->in, parameter);
    const struct ec2_instance_type *type = ec2_instance_type_find(name);
    const struct hex_digest word = ec2_cloud_word(instance->record->instance->vm);
    OWN(vm_result) struct vm_result result = {0};
    OWN(ec2_change) struct ec2_change change = {0};
    Tccp__Ec2Instance *fields;

    TRY(ec2_type_check(call, name));
    TRY(stopped_check(call, instance));
    TRY(ec2_cloud_check(&call->cloud,
                        client_vm_resize(call->cloud.session,
                                         &(struct vm_target){.word = word.text}, type->vcpu_count,
                                         (uint64_t)type->memory_mib << 20, &result)));
    TRY(instance_edit(call, instance, &change, &fields));
    ec2_string_set(&fields->type, name);
    return edit_finish(call, instance, &change);
}

static enum status user_data_set(struct ec2_call *call, const struct named_instance *instance,
                                 const char *parameter)
{
    OWN(wiped_bytes) struct bytes data = ec2_base64(call->in, parameter, BOOT_USER_DATA_SIZE_MAX);
    OWN(policy_update) struct policy_update update = {.may_rerun_user_data = true};
    OWN(policy_change) struct policy_change signed_change = {0};
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(ec2_change) struct ec2_change change = {0};
    struct ec2_cloud *cloud = &call->cloud;
    Tccp__Ec2Instance *fields;

    TRY(stopped_check(call, instance));
    TRY(ec2_cloud_open_vm(cloud, instance->vm, &owned));
    TRY(ec2_cloud_check(cloud, policy_update_begin(cloud->session, &owned, &update)));
    if (!view_equal(update.boot.user_data, bytes_view(&data))) {
        update.boot.user_data = bytes_view(&data);
        TRY(ec2_cloud_check(cloud,
                            policy_update_send(cloud->session, &owned, &update, &signed_change)));
    }
    TRY(instance_edit(call, instance, &change, &fields));
    fields->has_user_data = data.size > 0;
    return edit_finish(call, instance, &change);
}

static enum status groups_set(struct ec2_call *call, const struct named_instance *instance,
                              const char *list)
{
    OWN(ec2_change) struct ec2_change change = {0};
    Tccp__Ec2Instance *fields;

    TRY(instance_edit(call, instance, &change, &fields));
    if (fields->terminates) {
        return ec2_fail(call->error, "IncorrectInstanceState", "%s was terminated.",
                        instance->id.text);
    }
    TRY(ec2_doubt_check(change.records, "change an instance's groups", call->error));
    ec2_strings_clear(&fields->n_group_ids, fields->group_ids);
    TRY(ec2_groups_assign(call, change.records, call->in, list, fields));
    return ec2_rules_commit(call, &change, instance->id);
}

/* An attribute comes either as Name.Value, or as Attribute=name and Value. Returns the parameter
 * that has its value, or NULL. */
static const char *value_parameter(struct ec2_call *call, const char *attribute, const char *nested)
{
    if (strcmp(ec2_text(call->in, "Attribute") ?: "", attribute) == 0) {
        (void)ec2_required(call->in, "Value");
        return "Value";
    }
    return ec2_text(call->in, nested) ? nested : NULL;
}

static enum status switches_set(struct ec2_call *call, const struct named_instance *instance)
{
    const char *termination =
        value_parameter(call, "disableApiTermination", "DisableApiTermination.Value");
    const char *stop = value_parameter(call, "disableApiStop", "DisableApiStop.Value");
    OWN(ec2_change) struct ec2_change change = {0};
    Tccp__Ec2Instance *fields;

    (void)ec2_choice(call->in, "InstanceInitiatedShutdownBehavior.Value", "stop");
    (void)ec2_choice(call->in, "SourceDestCheck.Value", "true");
    (void)ec2_choice(call->in, "EbsOptimized.Value", "false");
    TRY(instance_edit(call, instance, &change, &fields));
    fields->disables_termination =
        termination ? ec2_flag(call->in, termination) : fields->disables_termination;
    fields->disables_stop = stop ? ec2_flag(call->in, stop) : fields->disables_stop;
    return edit_finish(call, instance, &change);
}

/* Each branch reads only its own parameters, so a request for two attributes is refused. */
enum status ec2_modify_instance_attribute(struct ec2_call *call)
{
    struct named_instance instance;
    const char *parameter;

    (void)ec2_choice(call->in, "Attribute",
                     "disableApiStop disableApiTermination instanceType userData");
    TRY(instance_find(call, ec2_required(call->in, "InstanceId"), &instance));
    if ((parameter = value_parameter(call, "instanceType", "InstanceType.Value"))) {
        return type_set(call, &instance, parameter);
    }
    if ((parameter = value_parameter(call, "userData", "UserData.Value"))) {
        return user_data_set(call, &instance, parameter);
    }
    return ec2_count(call->in, "GroupId", EC2_INSTANCE_GROUP_COUNT_MAX) > 0
               ? groups_set(call, &instance, "GroupId")
               : switches_set(call, &instance);
}

enum status ec2_modify_network_interface_attribute(struct ec2_call *call)
{
    const char *id = ec2_required(call->in, "NetworkInterfaceId");
    const struct ec2_id instance_id = ec2_id_derive("i-", id);
    struct named_instance instance;

    if (strcmp(ec2_id_derive("eni-", id).text, id) != 0 ||
        !ec2_record_find(call->snapshot->records, EC2_INSTANCE, instance_id.text)) {
        return ec2_fail(call->error, "InvalidNetworkInterfaceID.NotFound",
                        "The NIC '%.100s' does not exist.", id);
    }
    TRY(instance_find(call, instance_id.text, &instance));
    if (ec2_count(call->in, "SecurityGroupId", EC2_INSTANCE_GROUP_COUNT_MAX) > 0) {
        return groups_set(call, &instance, "SecurityGroupId");
    }
    (void)ec2_choice(call->in, "SourceDestCheck.Value", "true");
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_proceed(call);
}

/* Keeps the end of the output. */
static void on_output(void *argument, struct view output, UNUSED size_t backlog_size)
{
    struct writer *log = argument;

    writer_view(log, output);
    if (log->size > CONSOLE_SIZE_MAX) {
        memmove(log->data, log->data + log->size - CONSOLE_SIZE_MAX, CONSOLE_SIZE_MAX);
        log->size = CONSOLE_SIZE_MAX;
    }
}

static void on_notice(UNUSED void *argument, UNUSED const char *text, UNUSED enum stream_loss loss)
{
}

static enum status console_read(struct ec2_cloud *cloud, const Tccp__VmStatus *vm,
                                struct writer *log)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(console_stream) struct console_stream *stream = NULL;
    enum stream_end end;

    TRY(ec2_cloud_open_vm(cloud, vm, &owned));
    TRY(ec2_cloud_check(
        cloud, console_stream_open(&(struct console_stream_config){.session = cloud->session,
                                                                   .vm = owned.id,
                                                                   .name = owned.name,
                                                                   .key = owned.secret.key,
                                                                   .line_count = CONSOLE_LINE_COUNT,
                                                                   .on_output = on_output,
                                                                   .on_notice = on_notice,
                                                                   .argument = log},
                                   &stream)));
    TRY(ec2_cloud_check(cloud, console_stream_run(stream, &end)));
    if (end == STREAM_LOG_GONE && log->size == 0) {
        writer_view(log, bytes_view(&owned.last_words));
    }
    return STATUS_OK;
}

enum status ec2_get_console_output(struct ec2_call *call)
{
    OWN(writer) struct writer log = writer_new(SIZE_MAX);
    struct named_instance instance;

    /* The output is always the latest. */
    (void)ec2_flag(call->in, "Latest");
    TRY(instance_find(call, ec2_required(call->in, "InstanceId"), &instance));
    TRY(ec2_call_proceed(call));
    if (instance.vm && !vm_is_in(instance.vm, WIRE_VM_LAUNCHING)) {
        TRY(console_read(&call->cloud, instance.vm, &log));
    }
    ec2_xml_text(call->xml, "instanceId", instance.id.text);
    ec2_xml_time(call->xml, "timestamp", now_s());
    ec2_xml_base64(call->xml, "output", (struct view){log.data, log.size});
    return STATUS_OK;
}
