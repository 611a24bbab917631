/*
 * What to do next with a VM. The coordinator's refusals cannot say that: one code serves many
 * states, and their texts are fixed by the audit log. So a hint is chosen here, from the VM's state
 * and from what was asked, and names only commands that are accepted in that state.
 */
#ifndef TCCP_CLIENT_VM_HINTS_H
#define TCCP_CLIENT_VM_HINTS_H

#include "lib/client/base/context.h"
#include "lib/client/vm/vm_find.h"

/* These are pure, and empty if there is nothing useful to say. `word` names the VM in the suggested
 * commands: see scoped_name_of(). */
struct phrase vm_hint_to_run(const Tccp__VmStatus *vm, const char *word);
struct phrase vm_hint_to_stop(const Tccp__VmStatus *vm, const char *word);
/* For a wait that ends before its operation does. */
struct phrase vm_hint_to_follow(const char *word);
struct phrase vm_hint_of_refusal(const Tccp__VmStatus *vm, const char *word,
                                 Tccp__AdminRequest__KindCase asked, const struct refusal *refusal);

/* session_ask() about the VM that `word` names. It retries a transient refusal for a
 * few seconds; any other gets the hint above. */
enum exit_code vm_ask(struct client_session *session, enum session_kind kind, const char *what,
                      const char *word, const Tccp__VmStatus *vm, Tccp__AdminRequest *request,
                      Tccp__AdminResponse **ret_response);
/* Empty unless the VM cannot start because the coordinator lacks a policy change. After a recovery,
 * only the machine that signed the change may know of it. */
struct phrase vm_hint_of_lost_policy(const struct client_session *session,
                                     const Tccp__VmStatus *vm);
/* For a VM whose rekey is unfinished. */
struct phrase vm_hint_to_rekey(const char *word);

#endif
