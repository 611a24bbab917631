/*
 * The keys `backup-OPTION` of a `vm apply` file, which work like `vm backup schedule --OPTION`.
 *
 * Invariant: the destination is chosen again only if it differs. An unchanged file therefore never
 * resumes backups with a login that a removed administrator knows.
 */
#ifndef TCCP_CLI_APPLY_SCHEDULE_H
#define TCCP_CLI_APPLY_SCHEDULE_H

#include "cli/apply/apply_survey.h"

/* Fills in the survey's part on the schedule. */
enum exit_code apply_schedule_compare(struct client_session *session, struct apply_survey *survey);
/* Shows the difference and the backups that it would delete, and changes nothing. */
enum exit_code apply_schedule_announce(const struct cli *cli, struct client_session *session,
                                       const struct apply_survey *survey);
enum exit_code apply_schedule_set(const struct cli *cli, struct client_session *session,
                                  const struct apply_survey *survey);

#endif
