#include "cli/apply/apply_undo.h"

#include "cli/common/connect.h"

#include "lib/client/disk/data_disk.h"
#include "lib/client/launch/policy_update.h"
#include "lib/client/vm/vm_change.h"

void apply_undo_prepare(struct apply_undo *undo, const struct apply_survey *survey,
                        const struct apply_plan *plan)
{
    const bool has_change =
        apply_plan_has(plan, APPLY_SET_POLICY) || apply_plan_has(plan, APPLY_RESIZE) ||
        apply_plan_has(plan, APPLY_ADD_DISK) || apply_plan_has(plan, APPLY_ATTACH_DISK);
    const struct owned_vm *vm = &survey->vm;

    if (digest_is_zero(&undo->vm) && vm->status && has_change &&
        vm->status->forgotten_policy_number == 0 &&
        plan->actions[plan->count - 1 - survey->difference.schedule].verb == APPLY_START) {
        *undo = (struct apply_undo){vm->id, vm->settings, vm->status->vcpu_count,
                                    vm->status->memory_size, survey->difference};
    }
}

static enum exit_code settings_restore(struct client_session *session, const struct owned_vm *vm,
                                       const struct vm_settings *settings)
{
    OWN(policy_update) struct policy_update update = {.may_rerun_user_data = true};
    OWN(policy_change) struct policy_change change = {0};

    if (vm_settings_equal(&vm->settings, settings)) {
        return EXIT_DONE;
    }
    CLI_TRY(policy_update_begin(session, vm, &update));
    update.settings = *settings;
    return policy_update_send(session, vm, &update, &change);
}

static enum exit_code changes_revert(struct client_session *session, const struct vm_target *target,
                                     const struct owned_vm *vm, const struct apply_undo *undo)
{
    OWN(vm_result) struct vm_result resized = {0};

    if (vm->status->vcpu_count != undo->vcpu_count ||
        vm->status->memory_size != undo->memory_size) {
        CLI_TRY(client_vm_resize(session, target, undo->vcpu_count, undo->memory_size, &resized));
    }
    for (unsigned i = 0; i < undo->difference.disk_count; i++) {
        const struct apply_disk *disk = &undo->difference.disks[i];
        OWN(vm_result) struct vm_result detached = {0};
        struct listed_disk listed;

        if (disk->place != APPLY_DISK_ATTACHED &&
            listed_disk_named(vm->status, disk->name, &listed)) {
            CLI_TRY(client_disk_detach(session, target, disk->name, 0, &detached));
        }
    }
    return undo->difference.policy || undo->difference.networks || undo->difference.name
               ? settings_restore(session, vm, &undo->settings)
               : EXIT_DONE;
}

static enum exit_code vm_restore(const struct cli *cli, const struct apply_undo *undo)
{
    const struct hex_digest id = hex_digest(&undo->vm);
    const struct vm_target target = {.word = id.text, .waits = true};
    const bool was_stopped = undo->difference.power == APPLY_STOPPED;
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result stopped = {0}, started = {0};
    OWN(owned_vm) struct owned_vm vm = {0};
    struct launch_policy policy;
    enum apply_power power;

    CLI_TRY(cli_session_open(cli, false, &session));
    session_wait_for_members(session);
    CLI_TRY(vm_owner_open(session, id.text, &vm));
    /* A failed start leaves the VM lost, but that is not the loss that a policy is about. */
    policy = vm.settings.policy;
    policy.may_restart = true;
    power = apply_power_of(vm.status, &policy);
    if (power != APPLY_STOPPED && power != APPLY_LOST) {
        return report(cli, EXIT_FAILED, "", "%s",
                      power == APPLY_HELD ? "its policy holds it"
                                          : phrase_of("it is %s", vm_state_word(vm.status)).text);
    }
    if (power == APPLY_LOST) {
        CLI_TRY(client_vm_stop(session, &target, 0, &stopped));
    }
    CLI_TRY(changes_revert(session, &target, &vm, undo));
    client_alert(&cli->client, "change-undone",
                 "%s has its earlier memory, CPUs, policy, networks and disks again, but a disk "
                 "that has grown stays larger",
                 undo->settings.name);
    return was_stopped ? EXIT_DONE
                       : client_vm_start(session, &target, &(struct start_options){0}, &started);
}

void apply_undo_run(const struct cli *cli, const struct apply_undo *undo)
{
    struct client_failure failure = {0};
    struct cli inner = *cli;

    note(cli, "%s: undo ...", undo->settings.name);
    inner.client.failure = &failure;
    inner.client.subject = NULL;
    inner.client.quiet = true;
    if (vm_restore(&inner, undo) != EXIT_DONE) {
        client_alert(&cli->client, "undo-failed", "%s was not returned to its earlier state: %s",
                     undo->settings.name, failure.text);
    } else if (undo->difference.power != APPLY_STOPPED) {
        note(cli, "%s runs again", undo->settings.name);
    }
}
