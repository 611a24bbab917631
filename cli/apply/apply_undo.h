/*
 * Takes back the changes after which a VM did not start. Invariants:
 *
 * - No data is lost: a disk that was added is only detached, and one that has grown keeps its size.
 * - New firewall rules, SSH keys and user data stay, since they cannot prevent a start.
 * - It signs no settings unless the plan changed them, and never those that a recovery has brought
 *   back, since an owner had replaced them.
 * - A VM that a health response or a quarantine holds is left alone.
 */
#ifndef TCCP_CLI_APPLY_UNDO_H
#define TCCP_CLI_APPLY_UNDO_H

#include "cli/apply/apply_survey.h"

/* The VM as it was. All zeroes until there is something to undo. */
struct apply_undo {
    struct digest vm;
    struct vm_settings settings;
    uint32_t vcpu_count;
    uint64_t memory_size;
    struct apply_difference difference;
};

/* Call it before each action. It records the VM once, if the plan changes it and then starts it. */
void apply_undo_prepare(struct apply_undo *undo, const struct apply_survey *survey,
                        const struct apply_plan *plan);
/* Reports its outcome as a warning, because the caller has a failure of its own to report. */
void apply_undo_run(const struct cli *cli, const struct apply_undo *undo);

#endif
