#include "cli/vm/vm_goal.h"

#include "cli/common/vm_command.h"

#include "lib/base/text.h"
#include "lib/client/vm/vm_hints.h"

enum exit_code vm_goal_reach(const struct cli *cli, struct client_session *session,
                             const Tccp__VmStatus *vm, const struct vm_goal *goal,
                             struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response)
{
    const bool checks_again = option_is_set(cli, "if-needed");
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *current;
    enum exit_code exit_code;
    struct refusal refusal;

    session_keep_refusals(session, checks_again);
    exit_code = vm_change_listed(session, goal->what, argument_at(cli, 0), vm, goal->request,
                                 goal->id, ret_subject, ret_response);
    session_keep_refusals(session, false);
    if (!checks_again || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    refusal = *session_refusal_said(session);
    CLI_TRY(vm_look_up_if_any(session, hex_digest(&ret_subject->vm).text, false, &vms, &current));
    if (goal->is_reached(current, goal->argument)) {
        return EXIT_DONE;
    }
    return report_refusal_with(
        cli, goal->what, &refusal,
        vm_hint_of_refusal(current ?: vm, vm_argument(cli).text, goal->request->kind_case, &refusal)
            .text);
}
