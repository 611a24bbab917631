/* Carries out the actions of a plan with the client library, and waits for each. */
#ifndef TCCP_CLI_APPLY_STEP_H
#define TCCP_CLI_APPLY_STEP_H

#include "cli/apply/apply_survey.h"

/* Reports what would make the action fail, as far as that is known in advance. */
enum exit_code apply_step_check(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey, struct apply_action action);
enum exit_code apply_step_run(const struct cli *cli, struct client_session *session,
                              const struct apply_survey *survey, struct apply_action action);

/* Verifies the proof of a running VM, and saves it if a killed launch has not. */
enum exit_code apply_step_prove(const struct cli *cli, struct client_session *session,
                                const struct apply_survey *survey);

#endif
