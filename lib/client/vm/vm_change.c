#include "lib/client/vm/vm_change.h"

#include "lib/base/time_text.h"
#include "lib/client/vm/disk_copies.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_migrate.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/perimeter/era.h"

enum { GRACE_LEVEL = 7 };

/* What a wait needs to report a failure with a hint. */
struct named_vm {
    const struct client_context *client;
    const char *word;
};

/* --- stop, reboot and suspend --- */

/* Stopping a lost VM with a persistent disk does change something: it no longer restarts. */
static bool is_stopped(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && !vm_is_saved(vm) && !vm_shutdown_has_begun(vm) &&
           (vm_is_in(vm, WIRE_VM_STOPPED) || (vm_is_in(vm, WIRE_VM_LOST) && !vm->disk_lasts));
}

/* Only a clean close tells the coordinator of the last write, and so makes the stop final. */
static enum exit_code look_for_end(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct named_vm *named = argument;
    const Tccp__DiskState *state = vm->disk ? vm->disk->state : NULL;

    *ret_is_over = vm_has_ended(vm);
    if (*ret_is_over && state && state->writer != 0 && !state->closed) {
        client_warn(named->client, "disk-not-closed",
                    "%s has ended without closing its disk, so its last writes can still be lost, "
                    "as in a power cut",
                    vm->name);
    }
    return EXIT_DONE;
}

enum exit_code vm_shutdown_check(const struct client_context *client,
                                 const struct vm_target *target, const Tccp__VmStatus *vm,
                                 uint64_t grace_ms)
{
    if (grace_ms == 0 || wire_disk_condition_of(vm->disk_condition) != WIRE_DISK_WAITS_FOR_DISK) {
        return EXIT_DONE;
    }
    if (!target->refuses_power_cut) {
        client_alert(client, "cannot-shut-down",
                     "%s is paused until its disk works again; if that takes longer than the grace "
                     "period, it loses what it has not flushed, as in a power cut",
                     vm->name);
        return EXIT_DONE;
    }
    return client_fail(
        client, EXIT_FAILED,
        phrase_of("ask the operator to repair the storage, or accept the loss with `tccpctl vm "
                  "stop %s --force`",
                  scoped_name_of(client, target->word).text)
            .text,
        "%s cannot shut down while it is paused for its disk, and would lose what it has not "
        "flushed",
        vm->name);
}

enum exit_code client_vm_stop(struct client_session *session, const struct vm_target *target,
                              uint64_t grace_ms, struct vm_result *result)
{
    const struct vm_wait wait = {.until = "has ended",
                                 .look = look_for_end,
                                 .argument =
                                     &(struct named_vm){session_context(session), target->word},
                                 .takes_end = true};
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    const struct vm_goal goal = {"stop the VM", ADMIN_REQUEST(vm_stop, &stop), &stop.vm, is_stopped,
                                 NULL};

    stop.grace_ms = grace_ms;
    stop.waits_for_disk = target->refuses_power_cut;
    CLIENT_TRY(vm_target_find(session, target, result));
    if (target->if_needed && is_stopped(result->vm, NULL)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_shutdown_check(session_context(session), target, result->vm, grace_ms));
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    return result->response ? vm_target_await(session, target, result, wait) : EXIT_DONE;
}

static bool was_reset(const Tccp__VmStatus *vm)
{
    return !vm->reboot_pending;
}

enum exit_code client_vm_reboot(struct client_session *session, const struct vm_target *target,
                                uint64_t grace_ms, struct vm_result *result)
{
    const struct vm_wait wait = {.until = "has been reset", .is_over = was_reset};
    Tccp__VmReboot reboot = TCCP__VM_REBOOT__INIT;
    const struct vm_goal goal = {"reboot the VM", ADMIN_REQUEST(vm_reboot, &reboot), &reboot.vm,
                                 NULL, NULL};

    reboot.grace_ms = grace_ms;
    reboot.waits_for_disk = target->refuses_power_cut;
    CLIENT_TRY(vm_target_find(session, target, result));
    CLIENT_TRY(vm_shutdown_check(session_context(session), target, result->vm, grace_ms));
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    return vm_target_await(session, target, result, wait);
}

static enum exit_code look_for_suspension(void *argument, const Tccp__VmStatus *vm,
                                          bool *ret_is_over)
{
    const struct named_vm *named = argument;
    const struct client_context *client = named->client;

    *ret_is_over = !vm_is_being_saved(vm);
    if (wire_suspension_of(vm->suspension) != WIRE_SUSPENSION_NONE) {
        return EXIT_DONE;
    }
    if (vm->stop_pending) {
        return client_fail(client, EXIT_FAILED,
                           vm_hint_to_run(vm, scoped_name_of(client, named->word).text).text,
                           "%s was not suspended: it is being stopped", vm->name);
    }
    return client_fail(client, EXIT_FAILED,
                       vm_is_in(vm, WIRE_VM_RUNNING) || vm_is_in(vm, WIRE_VM_RESUMING)
                           ? "the guest keeps running"
                           : vm_hint_to_run(vm, scoped_name_of(client, named->word).text).text,
                       "%s was not suspended: %s%s", vm->name, *vm->detail ? "" : "it is ",
                       *vm->detail ? vm->detail : vm->state);
}

static enum exit_code suspension_await(struct client_session *session,
                                       const struct vm_target *target,
                                       const struct vm_subject *subject)
{
    vm_wait_patiently(session);
    return vm_wait(session,
                   &(struct vm_wait){
                       .subject = subject,
                       .until = "is suspended",
                       .look = look_for_suspension,
                       .argument = &(struct named_vm){session_context(session), target->word},
                       .takes_end = true,
                   });
}

static bool needs_no_request(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && (vm_is_saved(vm) || vm_is_being_saved(vm));
}

enum exit_code client_vm_suspend(struct client_session *session, const struct vm_target *target,
                                 struct vm_result *result)
{
    Tccp__VmSuspend suspend = TCCP__VM_SUSPEND__INIT;
    const struct vm_goal goal = {"suspend the VM", ADMIN_REQUEST(vm_suspend, &suspend), &suspend.vm,
                                 needs_no_request, NULL};

    CLIENT_TRY(vm_target_find(session, target, result));
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    return target->waits ? suspension_await(session, target, &result->subject) : EXIT_DONE;
}

/* --- start and resume --- */

enum exit_code vm_policy_verify(struct client_session *session, const struct digest *vm,
                                bool is_running)
{
    OWN(policy_change) struct policy_change known = {0};
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(admin_response) Tccp__AdminResponse *listing = NULL;
    const Tccp__VmStatus *listed;
    struct launch_verdict verdict;
    struct refusal refusal;

    if (policy_memory_load(session, vm, &known, &refusal) != STATUS_OK) {
        return client_refuse(session_context(session), "start the VM", &refusal);
    }
    if (known.version.number == 0) {
        return EXIT_DONE;
    }
    /* A former administrator who may still start the VM is not shown its policy any more. */
    CLIENT_TRY(vm_look_up(session, hex_digest(vm).text, true, &listing, &listed));
    if (listed->owner_table.len > 0 && listed->request.len == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_owner_open(session, hex_digest(vm).text, &owned));
    return is_running ? owned_vm_prove(session, &owned, false, &record, &verdict) : EXIT_DONE;
}

static enum exit_code start_await_stop(struct client_session *session,
                                       const struct vm_target *target,
                                       const struct vm_result *result)
{
    const Tccp__VmStatus *vm = result->vm;

    if (vm_is_being_saved(vm)) {
        return suspension_await(session, target, &result->subject);
    }
    if (!vm->stop_pending || vm_has_ended(vm)) {
        return EXIT_DONE;
    }
    client_note(
        session_context(session),
        "%s is being stopped, and will be started afterwards unless you interrupt this command",
        vm->name);
    return vm_wait_for_stop(session, &result->subject,
                            "the guest is still shutting down, and no start was asked for: run "
                            "`tccpctl vm start` again");
}

static bool is_started(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && !vm_has_ended(vm) && !vm_is_in(vm, WIRE_VM_PAUSED) && !vm->stop_pending &&
           !vm_is_being_saved(vm) && vm->rescue_image.len == 0;
}

/* A recovery may have forgotten a migration whose source had not yet erased its copy. */
static enum exit_code newer_files_warn(struct client_session *session, const Tccp__VmStatus *vm)
{
    OWN(disk_copies) struct disk_copies copies = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    if (!vm->disk || vm->disk->shared || !vm_has_ended(vm)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(disk_copies_list_forgotten(session, &copies));
    if (!copies.is_incomplete) {
        return EXIT_DONE;
    }
    CLIENT_TRY(session_ask_status(session, &response));
    if (era_of(vm->disk->state ? vm->disk->state->writer : vm->generation) <
        response->status->era) {
        client_alert(
            session_context(session), "nodes-not-listed",
            "a node that has not answered may hold newer files of %s, if the VM moved there before "
            "the coordinator's recovery. When the node is back, `tccpctl vm disk copies` lists "
            "them for a rescue",
            vm->name);
    }
    return EXIT_DONE;
}

enum exit_code vm_start_prepare(struct client_session *session, const struct vm_target *target,
                                const struct vm_result *result)
{
    CLIENT_TRY(vm_policy_verify(session, &result->subject.vm, false));
    CLIENT_TRY(newer_files_warn(session, result->vm));
    return start_await_stop(session, target, result);
}

static enum exit_code start_listed(struct client_session *session, const struct vm_target *target,
                                   const struct start_options *options, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    const Tccp__VmStatus *vm = result->vm;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    const struct vm_goal goal = {*vm->suspension ? "resume the VM" : "start the VM",
                                 ADMIN_REQUEST(vm_start, &start), &start.vm, is_started, NULL};

    start.node = protobuf_string(options->node ?: "");
    start.accept_replay = options->accepts_replay;
    start.accept_rollback = options->accepts_rollback;
    CLIENT_TRY(vm_subject_of(client, "start the VM", vm, &result->subject));
    if (!target->if_needed || !is_started(vm, NULL)) {
        CLIENT_TRY(vm_start_prepare(session, target, result));
        CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    }
    if (result->response && *vm->suspension) {
        vm_cpu_warn_if_unchecked(client, vm->name, result->response->done);
    }
    if (!target->waits) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_wait_for_start(session, &result->subject, NULL));
    return vm_policy_verify(session, &result->subject.vm, true);
}

enum exit_code client_vm_start(struct client_session *session, const struct vm_target *target,
                               const struct start_options *options, struct vm_result *result)
{
    CLIENT_TRY(vm_target_find(session, target, result));
    return start_listed(session, target, options, result);
}

/* Its policy may suspend it again before it is seen to run. */
static enum exit_code look_for_run(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct named_vm *named = argument;
    const struct client_context *client = named->client;

    *ret_is_over = vm_is_in(vm, WIRE_VM_RUNNING) || vm_is_in(vm, WIRE_VM_MIGRATING);
    return wire_health_response_of(vm->health_response) == HEALTH_SUSPEND
               ? client_fail(client, EXIT_UNTRUSTED,
                             vm_hint_to_run(vm, scoped_name_of(client, named->word).text).text,
                             "%s was resumed, and then suspended again for its %s", vm->name,
                             vm->health_property)
               : EXIT_DONE;
}

static enum exit_code unpause(struct client_session *session, const struct vm_target *target,
                              uint32_t grace_s, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    const struct vm_wait wait = {.until = "runs",
                                 .look = look_for_run,
                                 .argument = &(struct named_vm){client, target->word}};
    Tccp__VmResume resume = TCCP__VM_RESUME__INIT;
    const struct vm_goal goal = {"resume the VM", ADMIN_REQUEST(vm_resume, &resume), &resume.vm,
                                 NULL, NULL};

    resume.grace_s = grace_s;
    /* A leader of an earlier release would ignore the grace period. */
    if (grace_s > 0) {
        CLIENT_TRY(session_require_level(session, goal.what, GRACE_LEVEL, "--for needs",
                                         "`tccpctl vm resume` works without it"));
    }
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    if (grace_s > 0) {
        client_note(client,
                    "the health policy of %s does not respond for %s; `tccpctl vm resume %s` ends "
                    "that early",
                    result->vm->name, duration_show(grace_s).text,
                    scoped_name_of(client, target->word).text);
    }
    return vm_target_await(session, target, result, wait);
}

enum exit_code client_vm_resume(struct client_session *session, const struct vm_target *target,
                                const struct start_options *options, uint32_t grace_s,
                                struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    const Tccp__VmStatus *vm;

    CLIENT_TRY(vm_target_find(session, target, result));
    vm = result->vm;
    if (*vm->suspension && grace_s > 0) {
        return client_fail_usage(client,
                                 "--for is only for a VM that its health policy has paused");
    }
    if (*vm->suspension || (target->if_needed && vm_is_in(vm, WIRE_VM_RUNNING) &&
                            !vm_is_suspended(vm) && grace_s == 0)) {
        return start_listed(session, target, options, result);
    }
    if (options->node || options->accepts_replay) {
        return client_fail_usage(
            client, "--node and --accept-replay are only for a VM that is suspended to disk");
    }
    return unpause(session, target, grace_s, result);
}

/* --- settings and deletion --- */

static bool has_its_rules(const Tccp__VmStatus *vm)
{
    return !vm->allow_pending && !vm->firewall_partial;
}

enum exit_code client_vm_allow(struct client_session *session, const struct vm_target *target,
                               const struct firewall *firewall, const struct firewall_basis *basis,
                               struct vm_result *result)
{
    const struct vm_wait wait = {
        .until = "has the rules", .is_over = has_its_rules, .takes_end = true};
    Tccp__VmAllow allow = TCCP__VM_ALLOW__INIT;
    const struct vm_goal goal = {"change the VM's firewall rules", ADMIN_REQUEST(vm_allow, &allow),
                                 &allow.vm, NULL, NULL};
    struct firewall_text rules = firewall_show(firewall);

    allow.allow = rules.text;
    if (basis) {
        allow.team = basis->team;
        allow.team_version = basis->version;
    }
    CLIENT_TRY(vm_target_find(session, target, result));
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    return vm_target_await(session, target, result, wait);
}

enum exit_code client_vm_resize(struct client_session *session, const struct vm_target *target,
                                uint32_t vcpu_count, uint64_t memory_size, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    Tccp__VmResize resize = TCCP__VM_RESIZE__INIT;
    const struct vm_goal goal = {"resize the VM", ADMIN_REQUEST(vm_resize, &resize), &resize.vm,
                                 NULL, NULL};

    resize.vcpu_count = vcpu_count;
    resize.memory_size = memory_size;
    CLIENT_TRY(vm_target_find(session, target, result));
    if (!vm_is_in(result->vm, WIRE_VM_STOPPED)) {
        return client_fail(
            client, exit_code_of(REFUSAL_WRONG_STATE),
            vm_hint_to_stop(result->vm, scoped_name_of(client, target->word).text).text,
            "cannot %s: it is %s", goal.what, result->vm->state);
    }
    return vm_goal_reach(session, target, &goal, result);
}

static bool is_deleted(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return !vm || vm_is_in(vm, WIRE_VM_DELETED);
}

enum exit_code client_vm_delete(struct client_session *session, const struct vm_target *target,
                                const struct delete_options *options, struct vm_result *result)
{
    Tccp__VmDelete message = TCCP__VM_DELETE__INIT;
    const struct vm_goal goal = {"delete the VM", ADMIN_REQUEST(vm_delete, &message), &message.vm,
                                 is_deleted, NULL};

    CLIENT_TRY((target->if_needed ? vm_look_up_if_any : vm_look_up)(session, target->word, false,
                                                                    &result->listing, &result->vm));
    if (target->if_needed && is_deleted(result->vm, NULL)) {
        return EXIT_DONE;
    }
    if (result->vm->vtpm && !options->was_warned) {
        vm_tpm_warn(session_context(session), VTPM_DELETED);
    }
    message.keep_files = disk_is_kept(result->vm->disk, options->erases_now);
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    name_memory_forget(session, &result->subject.vm);
    return EXIT_DONE;
}
