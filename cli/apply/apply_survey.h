/*
 * Compares a file with the VM that it describes, and changes nothing.
 *
 * Invariant: a file only ever means a VM whose signed request has the caller as its first owner.
 * Anybody can make the caller the second owner of a VM with the same name.
 */
#ifndef TCCP_CLI_APPLY_SURVEY_H
#define TCCP_CLI_APPLY_SURVEY_H

#include "cli/apply/apply_plan.h"
#include "cli/apply/vm_file.h"

#include "lib/client/vm/vm_plan.h"

struct apply_survey {
    const struct vm_file *file;
    struct owned_vm vm; /* Its status is NULL if the VM does not exist. */
    struct apply_difference difference;
    bool has_predecessor; /* If the VM does not exist: a deleted one has had its name. */

    /* What the file asks for, with the defaults of `vm launch` filled in. */
    struct vm_spec wanted;
    struct schedule_change schedule; /* without a destination that the VM has already */
    struct phrase schedule_text;     /* the difference, for people */
    bool lacks_destination;          /* The backups have stopped, and the file does not help. */
};
void apply_survey_free(struct apply_survey *survey);
DEFINE_OWN_VALUE(apply_survey, apply_survey_free)

/* Reports failures. *survey starts as zeroes, and must be freed in either case. */
enum exit_code apply_survey_make(const struct cli *cli, struct client_session *session,
                                 const struct vm_file *file, struct apply_survey *survey);

/* What the plan needs from the quota and the nodes. */
struct vm_plan apply_survey_needs(const struct apply_survey *survey, const struct apply_plan *plan);

/* The VM's state as the planner sees it. An unknown state counts as held. Pure. */
enum apply_power apply_power_of(const Tccp__VmStatus *vm, const struct launch_policy *policy);

#endif
