#include "cli/ec2/actions/instance_power.h"

#include "cli/apply/apply_survey.h"
#include "cli/common/settings.h"
#include "cli/ec2/actions/instances.h"
#include "cli/ec2/actions/snapshots.h"
#include "cli/ec2/model/team.h"

#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_hints.h"

enum { INSTANCE_COUNT_MAX = 1000 };

enum power_verb { POWER_START, POWER_STOP, POWER_REBOOT, POWER_TERMINATE };

struct power_target {
    const Tccp__Ec2Record *record;
    const Tccp__VmStatus *vm;
    enum ec2_state state;
};

static enum status target_find(struct ec2_call *call, size_t index, struct power_target *ret_target)
{
    Tccp__Ec2Record *record;

    TRY(ec2_call_find(call, call->snapshot->records, EC2_INSTANCE,
                      ec2_text_at(call->in, "InstanceId", index), &record));
    ret_target->record = record;
    ret_target->vm = ec2_cloud_vm(&call->cloud, record);
    ret_target->state = ec2_state_of(record->instance, ret_target->vm);
    return STATUS_OK;
}

/* The state that the request leads to first. If that is the present one, there is nothing to do,
 * except for a reboot. */
static enum ec2_state state_after(enum power_verb verb, const struct power_target *target)
{
    const enum ec2_state state = target->state;

    switch (verb) {
    case POWER_START:
        return state == EC2_STOPPED ? EC2_PENDING : state;
    case POWER_STOP:
        return state == EC2_STOPPED ? state : EC2_STOPPING;
    case POWER_TERMINATE:
        return state == EC2_TERMINATED ? state : EC2_SHUTTING_DOWN;
    case POWER_REBOOT:
        break;
    }
    return state;
}

/* A stop keeps a lost VM from restarting, but would discard the memory of a suspended one. */
static bool needs_stop(const struct power_target *target)
{
    return target->vm && !vm_is_in(target->vm, WIRE_VM_STOPPED) && !vm_is_being_saved(target->vm);
}

enum status ec2_hold_check(struct ec2_call *call, const Tccp__VmStatus *vm)
{
    OWN(owned_vm) struct owned_vm owned = {0};

    session_restart_timeout(call->cloud.session);
    TRY(ec2_cloud_open_vm(&call->cloud, vm, &owned));
    vm = owned.status;
    return apply_power_of(vm, &owned.settings.policy) != APPLY_HELD
               ? STATUS_OK
               : ec2_fail(call->error, "IncorrectInstanceState",
                          "The policy of %s holds it %s%s%s. Only tccpctl can override that: %s",
                          vm->name, vm->state, *vm->detail ? ": " : "", vm->detail,
                          vm_hint_to_run(vm, vm->name).text);
}

/* What the request would spoil: an image that is being made, or the boot volume's snapshots. */
static enum status dependents_check(struct ec2_call *call, enum power_verb verb,
                                    const Tccp__Ec2Records *records,
                                    const Tccp__Ec2Record *instance)
{
    const char *id = instance->id;
    const Tccp__Ec2Record *image = ec2_image_in_progress(records, id);

    if (instance->instance->terminates) {
        return STATUS_OK;
    }
    if (image && (verb == POWER_TERMINATE || image->image->needs_stop || image->image->restarts)) {
        return ec2_fail(call->error, "IncorrectInstanceState",
                        "The image %s is being made from %s. Wait for it, or deregister it.",
                        image->id, id);
    }
    return verb == POWER_TERMINATE
               ? ec2_snapshotless_check(call, records, ec2_id_derive("vol-", id).text,
                                        "OperationNotPermitted")
               : STATUS_OK;
}

static enum status target_check(struct ec2_call *call, enum power_verb verb,
                                const struct power_target *target)
{
    const Tccp__Ec2Instance *instance = target->record->instance;
    const char *id = target->record->id;
    const enum ec2_state state = target->state;

    if ((verb == POWER_TERMINATE && instance->disables_termination && !instance->terminates) ||
        (verb == POWER_STOP && instance->disables_stop)) {
        return ec2_fail(call->error, "OperationNotPermitted",
                        "%s is protected. Turn off its attribute %s first.", id,
                        verb == POWER_STOP ? "disableApiStop" : "disableApiTermination");
    }
    TRY(dependents_check(call, verb, call->snapshot->records, target->record));
    if (!target->vm && instance->vm.len > 0 && state != EC2_TERMINATED &&
        !ec2_may_conclude(call->snapshot->records, target->record)) {
        return ec2_fail(call->error, "IncorrectInstanceState",
                        "The VM of %s is not listed to you. Ask the member with the key %s, who "
                        "has launched it.",
                        id, target->record->creator);
    }
    if (verb == POWER_TERMINATE ||
        (verb == POWER_STOP && state == EC2_STOPPED && !needs_stop(target)) ||
        (verb == POWER_START && state == EC2_PENDING)) {
        return STATUS_OK;
    }
    if (!target->vm || state == EC2_SHUTTING_DOWN || state == EC2_TERMINATED ||
        (verb == POWER_START && state == EC2_STOPPING) ||
        (verb == POWER_REBOOT && state != EC2_RUNNING)) {
        return ec2_fail(call->error, "IncorrectInstanceState", "%s is %s%s.", id,
                        ec2_state_name(state),
                        target->vm ? "" : ", and the coordinator has no such VM");
    }
    return ec2_hold_check(call, target->vm);
}

/* The coordinator remembers a start or a stop, so neither needs an intent in the state file. */
static enum status target_change(struct ec2_call *call, enum power_verb verb, uint64_t grace_ms,
                                 const struct power_target *target)
{
    const struct hex_digest word = ec2_cloud_word(target->record->instance->vm);
    const struct vm_target vm = {.word = word.text,
                                 .if_needed = true,
                                 .refuses_power_cut = setting_has_join_defaults(&call->site->cli)};
    struct client_session *session = call->cloud.session;
    OWN(vm_result) struct vm_result result = {0};
    enum exit_code exit_code = EXIT_DONE;

    session_restart_timeout(session);
    if (verb == POWER_START && target->state == EC2_STOPPED) {
        exit_code = client_vm_start(session, &vm, &(struct start_options){0}, &result);
    } else if (verb == POWER_REBOOT) {
        exit_code = client_vm_reboot(session, &vm, grace_ms, &result);
    } else if (verb == POWER_STOP && needs_stop(target)) {
        exit_code = client_vm_stop(session, &vm, grace_ms, &result);
    } else if (verb == POWER_TERMINATE && grace_ms == 0 && needs_stop(target)) {
        /* The termination is stored, and the keeper completes it even if this fails. */
        (void)client_vm_stop(session, &vm, 0, &result);
    }
    ec2_keeper_wake(call->keeper, target->record->id);
    return ec2_cloud_check(&call->cloud, exit_code);
}

static enum status terminations_store(struct ec2_call *call, size_t count)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);

    for (size_t i = 0; i < count; i++) {
        Tccp__Ec2Record *record;

        TRY(ec2_call_find(call, change.records, EC2_INSTANCE,
                          ec2_text_at(call->in, "InstanceId", i), &record));
        TRY(dependents_check(call, POWER_TERMINATE, change.records, record));
        record->instance->terminates = true;
    }
    return ec2_change_commit(&change, &call->cloud, EC2_BY_USER);
}

static enum status power_change(struct ec2_call *call, enum power_verb verb, bool is_forced)
{
    const size_t count = ec2_count(call->in, "InstanceId", INSTANCE_COUNT_MAX);
    const char *first = ec2_required(call->in, "InstanceId.1");
    struct power_target target;

    for (size_t i = 0; i < count; i++) {
        (void)ec2_text_at(call->in, "InstanceId", i);
    }
    TRY(ec2_form_check(call->in.form));
    TRY(ec2_cloud_list_vms(
        &call->cloud,
        count == 1 ? ec2_record_find(call->snapshot->records, EC2_INSTANCE, first) : NULL));
    for (size_t i = 0; i < count; i++) {
        TRY(target_find(call, i, &target));
        TRY(target_check(call, verb, &target));
    }
    TRY(ec2_call_proceed(call));
    TRY(verb == POWER_TERMINATE ? terminations_store(call, count) : STATUS_OK);
    ec2_xml_flag(call->xml, "return", true);
    ec2_xml_open(call->xml, "instancesSet");
    for (size_t i = 0; i < count; i++) {
        TRY(target_find(call, i, &target));
        TRY(target_change(call, verb, is_forced ? 0 : call->site->grace_ms, &target));
        ec2_xml_open(call->xml, "item");
        ec2_xml_text(call->xml, "instanceId", target.record->id);
        ec2_state_write(&call->listing, "currentState", state_after(verb, &target));
        ec2_state_write(&call->listing, "previousState", target.state);
        ec2_xml_close(call->xml, "item");
    }
    ec2_xml_close(call->xml, "instancesSet");
    return STATUS_OK;
}

static bool skips_shutdown(struct ec2_call *call)
{
    const bool is_forced = ec2_flag(call->in, "Force");

    /* Both are read, because a parameter that nobody reads is refused as unknown. */
    return ec2_flag(call->in, "SkipOsShutdown") || is_forced;
}

enum status ec2_start_instances(struct ec2_call *call)
{
    return power_change(call, POWER_START, false);
}

enum status ec2_stop_instances(struct ec2_call *call)
{
    (void)ec2_choice(call->in, "Hibernate", "false");
    return power_change(call, POWER_STOP, skips_shutdown(call));
}

enum status ec2_reboot_instances(struct ec2_call *call)
{
    return power_change(call, POWER_REBOOT, false);
}

enum status ec2_terminate_instances(struct ec2_call *call)
{
    return power_change(call, POWER_TERMINATE, skips_shutdown(call));
}
