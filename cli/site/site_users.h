/* What a site provides to its users: their accounts, their networks and their settings. */
#ifndef TCCP_CLI_SITE_USERS_H
#define TCCP_CLI_SITE_USERS_H

#include "cli/site/site.h"

/* Brings the coordinator's customers and networks into line with the site file, once in a run. An
 * edit that cannot be applied is a warning, and is kept as `site->unapplied`. */
enum exit_code site_users_apply(struct site *site);
/* Writes client.conf, which the operator hands out. */
enum exit_code site_users_write_context(const struct site *site);
/* Writes operator.env, and sets TCCP_HOSTS for the commands of this run. */
enum exit_code site_users_write_environment(const struct site *site);

#endif
