/*
 * Runs `vm stop`, `vm start` or `vm delete` for one VM or for several.
 *
 * Invariants for several VMs:
 * - There is at most one question, before anything is changed.
 * - A VM that fails does not keep the others from being tried. An ambiguous name, however, is an
 *   error of usage, and nothing is changed.
 * - All changes are requested before the first of them is waited for.
 * - The exit status is that of the first VM that failed.
 */
#ifndef TCCP_CLI_VM_SEVERAL_H
#define TCCP_CLI_VM_SEVERAL_H

#include "cli/common/vm_command.h"

/* Each function gets a command line with a single VM. */
struct vm_verb {
    const char *question; /* "Stop" */
    /* Notes what the change would destroy, and returns whether that needs consent. May be NULL. */
    bool (*warn)(const struct cli *cli, const Tccp__VmStatus *vm);
    enum exit_code (*request)(const struct cli *cli, struct client_session *session,
                              const struct vm_target *target, struct vm_result *result);
    /* Waits for a change that was requested without waiting. May be NULL. */
    enum exit_code (*await)(struct client_session *session, const struct vm_result *result);
    enum exit_code (*show)(const struct cli *cli, const struct vm_result *result);
    /* Runs the whole command for a single VM. */
    enum exit_code (*run_one)(const struct cli *cli);
};

/* Asks for the identity's passphrase only once, however many connections the verb needs. */
enum exit_code vm_verb_run(const struct cli *cli, const struct vm_verb *verb);

#endif
