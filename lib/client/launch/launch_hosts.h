/*
 * Gathers the facts for host_choice_make(), and acts on its choice. Failures are reported.
 *
 * Invariant: all of this precedes the ticket, also in a dry run, because whoever has the seed can
 * open a ticket whatever its policy says.
 */
#ifndef TCCP_CLIENT_LAUNCH_HOSTS_H
#define TCCP_CLIENT_LAUNCH_HOSTS_H

#include "lib/client/launch/launch_job.h"

/* Verifies the perimeter and makes the choice. For closed hosts it also verifies the statement on
 * closed members, and adds the requirement to the job's policy. */
enum exit_code launch_hosts_verify(struct launch_job *launch);

/* Explains a choice that the owner has not made, and asks a person about an unsafe one. */
enum exit_code launch_hosts_announce(const struct launch_job *launch, bool is_dry_run);

#endif
