/* Brings a site's manifest into line with its file, through the key holders. */
#ifndef TCCP_CLI_SITE_MANIFEST_H
#define TCCP_CLI_SITE_MANIFEST_H

#include "cli/site/site_pass.h"

/* Asks for signatures on the next manifest, waits for them, or applies it. If the manifest in force
 * is already the right one, this leaves the pass unchanged. */
enum exit_code site_manifest_settle(struct site_pass *pass);
/* Shows what that would change on a site that is founded. */
enum exit_code site_manifest_plan(const struct site_pass *pass);

#endif
