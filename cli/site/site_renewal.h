/* Renews a site's endorsement through the key holders, before or after its expiry. */
#ifndef TCCP_CLI_SITE_RENEWAL_H
#define TCCP_CLI_SITE_RENEWAL_H

#include "cli/site/site_pass.h"

/* This record says that SITE_BUNDLE has an endorsement that the coordinator may not have applied.
 */
#define SITE_RENEWED "renewed-offline"

/* Whether the endorsement has changed since the pending renewal was asked for. */
bool site_renewal_is_outdated(const struct site_pass *pass);
/* Leaves the pass unchanged if there is neither a new --challenge nor a pending renewal. */
enum exit_code site_renew(struct site_pass *pass);

#endif
