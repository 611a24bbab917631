/*
 * Gathers the facts for host_choice_make(), and acts on its choice. Failures are reported.
 *
 * Invariant: all of this precedes the ticket, also in a dry run, because whoever has the seed can
 * open a ticket whatever its policy says.
 */
#ifndef TCCP_CLI_LAUNCH_HOSTS_H
#define TCCP_CLI_LAUNCH_HOSTS_H

#include "cli/common/connect.h"
#include "cli/vm/host_choice.h"

#include "lib/protocol/vm/launch_policy.h"

/* Calls policy_read(), and fills in the facts that the command line, the context and a backup's
 * policy give. `former` may be NULL. */
enum exit_code launch_hosts_read(const struct cli *cli, const struct launch_policy *former,
                                 struct launch_facts *facts, struct launch_policy *ret_policy,
                                 bool *ret_names_restart);

/* Makes the choice, and examines the perimeter if the other facts leave it open. */
enum exit_code launch_hosts_choose(const struct cli *cli, struct client_session *session,
                                   const struct bundle *bundle, struct launch_facts facts,
                                   enum host_choice *ret_choice);

/* For a choice of closed hosts: fetches, verifies and remembers the statement on closed members. */
enum exit_code launch_hosts_verify(const struct cli *cli, struct client_session *session,
                                   const struct bundle *bundle, enum host_choice choice,
                                   struct bytes *ret_statement);

/* Explains a choice that the owner has not made, and on a terminal asks about an unsafe one. */
enum exit_code launch_hosts_announce(const struct cli *cli, struct client_session *session,
                                     enum host_choice choice);

#endif
