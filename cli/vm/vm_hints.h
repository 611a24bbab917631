/*
 * What to do next with a VM. The coordinator's refusals cannot say that: one code serves many
 * states, and their texts are fixed by the audit log. So a hint is chosen here, from the VM's state
 * and from what was asked, and names only commands that are accepted in that state.
 */
#ifndef TCCP_CLI_VM_HINTS_H
#define TCCP_CLI_VM_HINTS_H

#include "cli/vm/vm.h"

/* Empty where there is nothing useful to say. */
struct vm_hint {
    char text[2 * sizeof(struct scoped_name) + 256];
};

/* By its health policy. Only an owner ends that. */
bool vm_is_suspended(const Tccp__VmStatus *vm);

/* All three are pure. `word` names the VM in the suggested commands: see vm_argument(). */
struct vm_hint vm_hint_to_run(const Tccp__VmStatus *vm, const char *word);
struct vm_hint vm_hint_to_stop(const Tccp__VmStatus *vm, const char *word);
/* For a wait that ends before its operation does. */
struct vm_hint vm_hint_to_follow(const char *word);
struct vm_hint vm_hint_of_refusal(const Tccp__VmStatus *vm, const char *word,
                                  Tccp__AdminRequest__KindCase asked,
                                  const struct refusal *refusal);

/* session_ask() about the VM that the first argument names. It retries a transient refusal for a
 * few seconds; any other gets the hint above. */
enum exit_code vm_ask(const struct cli *cli, struct client_session *session, enum session_kind kind,
                      const char *what, const Tccp__VmStatus *vm, Tccp__AdminRequest *request,
                      Tccp__AdminResponse **ret_response);

#endif
