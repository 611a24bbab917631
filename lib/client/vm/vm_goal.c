#include "lib/client/vm/vm_goal.h"

#include "lib/client/vm/vm_hints.h"

void vm_result_free(struct vm_result *result)
{
    admin_response_cleanup(&result->listing);
    admin_response_cleanup(&result->response);
}

enum exit_code vm_target_find(struct client_session *session, const struct vm_target *target,
                              struct vm_result *result)
{
    return vm_look_up(session, target->word, false, &result->listing, &result->vm);
}

enum exit_code vm_goal_reach(struct client_session *session, const struct vm_target *target,
                             const struct vm_goal *goal, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    const bool checks_again = target->if_needed && goal->is_reached;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *current;
    enum exit_code exit_code;
    struct refusal refusal;

    CLIENT_TRY(vm_subject_of(client, goal->what, result->vm, &result->subject));
    *goal->id = result->vm->vm;
    session_keep_refusals(session, checks_again);
    exit_code = vm_ask(session, SESSION_CHANGE, goal->what, target->word, result->vm, goal->request,
                       &result->response);
    session_keep_refusals(session, false);
    if (!checks_again || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    refusal = *session_refusal_said(session);
    CLIENT_TRY(
        vm_look_up_if_any(session, hex_digest(&result->subject.vm).text, false, &vms, &current));
    if (goal->is_reached(current, goal->argument)) {
        return EXIT_DONE;
    }
    return client_refuse_with(client, goal->what, &refusal,
                              vm_hint_of_refusal(current ?: result->vm,
                                                 scoped_name_of(client, target->word).text,
                                                 goal->request->kind_case, &refusal)
                                  .text);
}

enum exit_code vm_target_await(struct client_session *session, const struct vm_target *target,
                               const struct vm_result *result, struct vm_wait wait)
{
    if (!target->waits) {
        return EXIT_DONE;
    }
    wait.subject = &result->subject;
    vm_wait_patiently(session);
    return vm_wait(session, &wait);
}
