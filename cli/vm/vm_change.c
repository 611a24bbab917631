/* `vm stop`, `start`, `reboot`, `allow`, `resize` and `delete`. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_deletion.h"
#include "cli/disk/vm_snapshot.h"
#include "cli/image/image_platform.h"
#include "cli/ssh/vm_ssh.h"
#include "cli/vm/guest_options.h"
#include "cli/vm/vm_cpu.h"
#include "cli/vm/vm_goal.h"
#include "cli/vm/vm_policy.h"
#include "cli/vm/vm_suspend.h"
#include "cli/vm/vm_tpm.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/size_text.h"
#include "lib/client/vm/vm_hints.h"

#include <stdarg.h>
#include <stdio.h>

enum { GRACE_DEFAULT_S = 60 };

/* With --if-needed: whether the goal is reached, so that no confirmation is needed. */
static enum exit_code goal_check(const struct cli *cli, const struct vm_goal *goal,
                                 bool *ret_is_reached)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm = NULL;

    *ret_is_reached = false;
    if (!option_is_set(cli, "if-needed")) {
        return EXIT_DONE;
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up_if_any(session, argument_at(cli, 0), false, &response, &vm));
    *ret_is_reached = goal->is_reached(vm, goal->argument);
    return EXIT_DONE;
}

/* wait: what --wait waits for, without its subject; NULL: for nothing but the answer. */
static enum exit_code change(struct cli *cli, const struct vm_goal *goal,
                             const struct vm_wait *wait, struct vm_subject *ret_subject)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    CLI_TRY(vm_goal_reach(cli, session, vm, goal, ret_subject, &response));
    if (!response) {
        return unchanged_show(cli, "it is no longer necessary to %s", goal->what);
    }
    if (wait && option_is_set(cli, "wait")) {
        struct vm_wait about = *wait;

        about.subject = ret_subject;
        vm_wait_patiently(session);
        CLI_TRY(vm_wait(session, &about));
    }
    return done_show(cli, response->done);
}

/* --- power --- */

/* Who waits for a given time sees the end, also of a guest that ignores its button. */
static uint64_t grace_default_s(const struct cli *cli)
{
    const bool is_bounded = option_is_set(cli, "wait") && option_is_set(cli, "timeout");

    return is_bounded && cli->client.timeout_s / 2 < GRACE_DEFAULT_S ? cli->client.timeout_s / 2
                                                                     : GRACE_DEFAULT_S;
}

static enum exit_code grace_read(const struct cli *cli, uint64_t *ret_grace_ms)
{
    uint64_t grace_s = option_is_set(cli, "force") ? 0 : grace_default_s(cli);
    enum exit_code exit_code;

    if (option_is_set(cli, "force") && option_is_set(cli, "grace")) {
        return report_usage(cli, "--force and --grace exclude each other");
    }
    exit_code = option_duration(cli, "grace", VM_GRACE_MAX_S, &grace_s);
    *ret_grace_ms = grace_s * 1000;
    return exit_code;
}

/* A script has to pass --yes only to discard saved memory, which no release could do. */
static enum exit_code stop_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;
    char question[REQUEST_NAME_LENGTH_MAX + 160];

    CLI_TRY(vm_look_up_once(cli, &response, &vm));
    if (*vm->suspension) {
        (void)snprintf(
            question, sizeof question,
            "Stop %s? That discards its saved memory, which to the guest is a power cut. Continue",
            vm->name);
        return confirm(cli, question);
    }
    /* One that does not run has written nothing that could be lost. */
    if (!can_ask(cli) || vm->disk_lasts || vm_has_ended(vm) || vm_is_in(vm, WIRE_VM_LAUNCHING)) {
        return EXIT_DONE;
    }
    (void)snprintf(
        question, sizeof question,
        "Stop %s? Its disk is ephemeral, so all that it wrote since its start is lost. Continue",
        vm->name);
    return confirm(cli, question);
}

static enum exit_code look_for_end(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = vm_has_ended(vm);
    return EXIT_DONE;
}

/* Stopping a lost VM with a persistent disk does change something: it no longer restarts. */
static bool is_stopped(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && !vm_is_saved(vm) &&
           (vm_is_in(vm, WIRE_VM_STOPPED) || (vm_is_in(vm, WIRE_VM_LOST) && !vm->disk_lasts));
}

enum exit_code vm_stop(struct cli *cli)
{
    static const struct vm_wait wait = {
        .until = "has ended", .look = look_for_end, .takes_end = true};
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    const struct vm_goal goal = {"stop the VM", ADMIN_REQUEST(vm_stop, &stop), &stop.vm, is_stopped,
                                 NULL};
    struct vm_subject subject;
    const bool asks = can_ask(cli);
    bool is_reached = false;

    CLI_TRY(grace_read(cli, &stop.grace_ms));
    CLI_TRY(goal_check(cli, &goal, &is_reached));
    if (is_reached) {
        return unchanged_show(cli, "%s is not running", argument_at(cli, 0));
    }
    if (!option_is_set(cli, "yes")) {
        CLI_TRY(stop_confirm(cli));
    }
    CLI_TRY(change(cli, &goal, &wait, &subject));
    if (subject.disk_lasts) {
        note(cli, "%s keeps its disk: `tccpctl vm start %s` continues from it", subject.name,
             vm_argument(cli).text);
    } else if (!asks) {
        note(cli, "%s is ephemeral: all that it wrote since its start is lost",
             argument_at(cli, 0));
    }
    return EXIT_DONE;
}

/* A start that follows a stop at once means: after it. */
static enum exit_code start_await_stop(struct cli *cli, struct client_session *session,
                                       const char *what, const Tccp__VmStatus *vm)
{
    struct vm_subject subject;

    if (vm_is_being_saved(vm)) {
        CLI_TRY(vm_subject_of(&cli->client, what, vm, &subject));
        return vm_wait_for_suspension(cli, session, &subject);
    }
    if (!vm->stop_pending || vm_has_ended(vm)) {
        return EXIT_DONE;
    }
    CLI_TRY(vm_subject_of(&cli->client, what, vm, &subject));
    note(cli, "%s is being stopped, and will be started afterwards", vm->name);
    return vm_wait_for_stop(session, &subject,
                            "the guest is still shutting down, and no start was asked for: run "
                            "`tccpctl vm start` again");
}

static void start_tell(const struct cli *cli, const Tccp__VmStatus *vm)
{
    const char *word = argument_at(cli, 0), *restore = vm->disk ? vm->disk->restore : "";

    if (*vm->suspension) {
        note(cli, "%s continues from its saved memory", word);
        return;
    }
    note(cli, "%s starts %s%s: `tccpctl vm get %s` shows its progress", word,
         *restore         ? "from the snapshot "
         : vm->disk_lasts ? "from its disk"
                          : "again from its image",
         restore, vm_argument(cli).text);
}

static enum exit_code started_show(struct cli *cli, struct client_session *session,
                                   const Tccp__VmStatus *vm)
{
    struct vm_subject subject;

    CLI_TRY(vm_subject_of(&cli->client, "start the VM", vm, &subject));
    if (option_is_set(cli, "wait")) {
        CLI_TRY(vm_wait_for_start(session, &subject, NULL));
        CLI_TRY(vm_policy_after_start(cli, session, vm));
    }
    return unchanged_show(cli, "%s has already been started", vm->name);
}

static bool is_started(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && !vm_has_ended(vm) && !vm_is_in(vm, WIRE_VM_PAUSED) && !vm->stop_pending &&
           !vm_is_being_saved(vm);
}

enum exit_code vm_start_listed(struct cli *cli, struct client_session *session,
                               const Tccp__VmStatus *vm)
{
    const char *what = *vm->suspension ? "resume the VM" : "start the VM";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    const struct vm_goal goal = {what, ADMIN_REQUEST(vm_start, &start), &start.vm, is_started,
                                 NULL};
    const char *node = option_value(cli, "node");
    struct vm_subject subject;

    start.node = protobuf_string(node ? node : "");
    start.accept_replay = option_is_set(cli, "accept-replay");
    if (option_is_set(cli, "if-needed") && is_started(vm, NULL)) {
        return started_show(cli, session, vm);
    }
    CLI_TRY(vm_policy_before_start(cli, session, vm));
    CLI_TRY(start_await_stop(cli, session, what, vm));
    CLI_TRY(vm_goal_reach(cli, session, vm, &goal, &subject, &response));
    if (!response) {
        return started_show(cli, session, vm);
    }
    if (*vm->suspension) {
        vm_cpu_warn_if_unchecked(cli, subject.name, response->done);
    }
    if (option_is_set(cli, "wait")) {
        CLI_TRY(vm_wait_for_start(session, &subject, NULL));
        CLI_TRY(vm_policy_after_start(cli, session, vm));
    }
    CLI_TRY(done_show(cli, response->done));
    start_tell(cli, vm);
    return EXIT_DONE;
}

enum exit_code vm_start(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *vm;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    return vm_start_listed(cli, session, vm);
}

static enum exit_code look_for_reset(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = !vm->reboot_pending;
    return EXIT_DONE;
}

enum exit_code vm_reboot(struct cli *cli)
{
    static const struct vm_wait wait = {.until = "was reset", .look = look_for_reset};
    Tccp__VmReboot reboot = TCCP__VM_REBOOT__INIT;
    const struct vm_goal goal = {"reboot the VM", ADMIN_REQUEST(vm_reboot, &reboot), &reboot.vm,
                                 NULL, NULL};
    struct vm_subject subject;

    CLI_TRY(grace_read(cli, &reboot.grace_ms));
    return change(cli, &goal, &wait, &subject);
}

/* --- the firewall --- */

static enum exit_code look_for_rules(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = !vm->allow_pending;
    return EXIT_DONE;
}

enum exit_code vm_allow(struct cli *cli)
{
    static const struct vm_wait wait = {
        .until = "has the rules", .look = look_for_rules, .takes_end = true};
    Tccp__VmAllow allow = TCCP__VM_ALLOW__INIT;
    const struct vm_goal goal = {"change the VM's firewall rules", ADMIN_REQUEST(vm_allow, &allow),
                                 &allow.vm, NULL, NULL};
    struct vm_subject subject;
    struct firewall firewall;
    struct firewall_text rules;

    CLI_TRY(firewall_read(cli, cli->arguments + 1, cli->argument_count - 1, &firewall));
    rules = firewall_show(&firewall);
    allow.allow = rules.text;
    CLI_TRY(change(cli, &goal, &wait, &subject));
    note(cli, "%s now allows: %s%s", argument_at(cli, 0), rules.text,
         firewall_opens_tcp(&firewall, SSH_PORT) ? "" : "; this does not include ssh");
    return EXIT_DONE;
}

/* --- memory and CPUs --- */

enum exit_code vm_resize(struct cli *cli)
{
    static const char what[] = "resize the VM";
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmResize resize = TCCP__VM_RESIZE__INIT;
    struct vm_subject subject;
    const Tccp__VmStatus *vm;

    CLI_TRY(machine_size_read(cli, &resize.vcpu_count, &resize.memory_size));
    if (resize.vcpu_count == 0 && resize.memory_size == 0) {
        return report_usage(cli, "--memory or --vcpu is needed");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    if (!vm_is_in(vm, WIRE_VM_STOPPED)) {
        return report(cli, exit_code_of(REFUSAL_WRONG_STATE),
                      vm_hint_to_stop(vm, vm_argument(cli).text).text, "cannot %s: it is %s", what,
                      vm->state);
    }
    CLI_TRY(vm_change_listed(session, what, argument_at(cli, 0), vm,
                             ADMIN_REQUEST(vm_resize, &resize), &resize.vm, &subject, &response));
    note(cli, "%s has %s and %u vCPU from its next start: `tccpctl vm start %s`", vm->name,
         size_show(resize.memory_size ? resize.memory_size : vm->memory_size).text,
         resize.vcpu_count ? resize.vcpu_count : vm->vcpu_count, vm_argument(cli).text);
    return done_show(cli, response->done);
}

/* --- for good --- */

static enum exit_code delete_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm = NULL;
    char loss[sizeof(struct name_list) + 128] = "";
    char question[sizeof loss + REQUEST_NAME_LENGTH_MAX + 96];

    if (can_ask(cli)) {
        CLI_TRY(vm_look_up_once(cli, &response, &vm));
    }
    if (!vm) {
        (void)snprintf(loss, sizeof loss, ", and all that it wrote is lost");
    } else if (vm->disk_lasts) {
        disk_deletion_announce(cli, vm->disk);
        (void)snprintf(loss, sizeof loss,
                       ", and its disk of %s is deleted with all that it ever wrote%s%s",
                       size_show(vm->disk_size).text,
                       vm->disk && vm->disk->n_snapshots ? ", and with its snapshots: " : "",
                       snapshot_names_of(listed_disk_at(vm, LISTED_BOOT_DISK).status).text);
    }
    if (vm && vm->vtpm) {
        vm_tpm_warn(&cli->client, VTPM_DELETED);
    }
    if (vm && vm->n_second_disks) {
        note(cli, "Its data disks are detached and kept: %s.", second_disk_names_of(vm).text);
    }
    (void)snprintf(question, sizeof question,
                   "Delete %s? It can never be started again%s. Continue", argument_at(cli, 0),
                   loss);
    return confirm(cli, question);
}

static bool is_deleted(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return !vm || vm_is_in(vm, WIRE_VM_DELETED);
}

enum exit_code vm_delete_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmDelete delete_request = TCCP__VM_DELETE__INIT;
    const struct vm_goal goal = {"delete the VM", ADMIN_REQUEST(vm_delete, &delete_request),
                                 &delete_request.vm, is_deleted, NULL};
    struct vm_subject subject;
    const Tccp__VmStatus *vm;
    bool is_reached;

    CLI_TRY(goal_check(cli, &goal, &is_reached));
    if (is_reached) {
        return unchanged_show(cli, "there is no such VM");
    }
    CLI_TRY(delete_confirm(cli));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY((option_is_set(cli, "if-needed") ? vm_look_up_if_any : vm_look_up)(
        session, argument_at(cli, 0), false, &vms, &vm));
    if (vm && vm->vtpm && !can_ask(cli)) {
        vm_tpm_warn(&cli->client, VTPM_DELETED);
    }
    if (vm) {
        delete_request.keep_files = disk_deletion_keeps(cli, vm->disk);
        CLI_TRY(vm_goal_reach(cli, session, vm, &goal, &subject, &response));
    }
    if (!response) {
        return unchanged_show(cli, "there is no such VM");
    }
    CLI_TRY(done_show(cli, response->done));
    if (!vm->disk_lasts) {
        return EXIT_DONE;
    }
    if (delete_request.keep_files) {
        disk_deletion_note_kept(cli, vm->vm);
    } else {
        note(
            cli,
            "the disk of %s is erased as soon as a node reaches its files; until then, `tccpctl vm "
            "list --all` lists it",
            vm->name);
    }
    if (!delete_request.keep_files && vm->disk && vm->disk->n_snapshots) {
        note(cli, "its snapshots are erased too: %s", snapshot_names_of(vm->disk).text);
    }
    if (vm->n_second_disks) {
        note(cli,
             "its data disks are detached and kept, and count against the quota until `tccpctl vm "
             "disk remove`: %s",
             second_disk_names_of(vm).text);
    }
    return EXIT_DONE;
}
