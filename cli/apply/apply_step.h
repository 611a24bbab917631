/* Carries out the actions of a plan. Each one runs the command that a person would use for it, in
 * this process and with --wait. Failures are reported. */
#ifndef TCCP_CLI_APPLY_STEP_H
#define TCCP_CLI_APPLY_STEP_H

#include "cli/apply/apply_survey.h"

/* The file as a command line of `vm launch --quiet`. The result points into both arguments. */
enum exit_code apply_launch_line(const struct cli *cli, const struct vm_file *file,
                                 struct cli *ret_launch);

/* Reports what would make the action fail, as far as that is known in advance. */
enum exit_code apply_step_check(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey, struct apply_action action);
enum exit_code apply_step_run(const struct cli *cli, struct client_session *session,
                              const struct apply_survey *survey, struct apply_action action);

/* Verifies the proof of a running VM, and saves it if a killed launch has not. */
enum exit_code apply_step_prove(const struct cli *cli, const struct apply_survey *survey);

#endif
