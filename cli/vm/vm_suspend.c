#include "cli/vm/vm_suspend.h"

#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/vm/vm_goal.h"

#include "lib/client/vm/vm_hints.h"

static enum exit_code look_for_suspension(void *argument, const Tccp__VmStatus *vm,
                                          bool *ret_is_over)
{
    const struct cli *cli = argument;

    *ret_is_over = !vm_is_being_saved(vm);
    if (wire_suspension_of(vm->suspension) != WIRE_SUSPENSION_NONE) {
        return EXIT_DONE;
    }
    if (vm->stop_pending) {
        return report(cli, EXIT_FAILED, vm_hint_to_run(vm, vm_argument(cli).text).text,
                      "%s was not suspended: it is being stopped", vm->name);
    }
    return report(cli, EXIT_FAILED,
                  vm_is_in(vm, WIRE_VM_RUNNING) || vm_is_in(vm, WIRE_VM_RESUMING)
                      ? "the guest keeps running"
                      : vm_hint_to_run(vm, vm_argument(cli).text).text,
                  "%s was not suspended: %s%s", vm->name, *vm->detail ? "" : "it is ",
                  *vm->detail ? vm->detail : vm->state);
}

enum exit_code vm_wait_for_suspension(struct cli *cli, struct client_session *session,
                                      const struct vm_subject *subject)
{
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = subject,
                                .until = "is suspended",
                                .look = look_for_suspension,
                                .argument = cli,
                                .takes_end = true,
                            });
}

static bool needs_no_request(const Tccp__VmStatus *vm, UNUSED const void *argument)
{
    return vm && (vm_is_saved(vm) || vm_is_being_saved(vm));
}

enum exit_code vm_suspend(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmSuspend suspend = TCCP__VM_SUSPEND__INIT;
    const struct vm_goal goal = {"suspend the VM", ADMIN_REQUEST(vm_suspend, &suspend), &suspend.vm,
                                 needs_no_request, NULL};
    struct vm_subject subject;
    const Tccp__VmStatus *vm;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    CLI_TRY(vm_goal_reach(cli, session, vm, &goal, &subject, &response));
    if (option_is_set(cli, "wait")) {
        CLI_TRY(vm_wait_for_suspension(cli, session, &subject));
    }
    if (!response) {
        return unchanged_show(cli, "%s has already been suspended", vm->name);
    }
    CLI_TRY(done_show(cli, response->done));
    note(cli, "%s keeps its memory on its disk: `tccpctl vm resume %s` continues it", vm->name,
         vm_argument(cli).text);
    return EXIT_DONE;
}
