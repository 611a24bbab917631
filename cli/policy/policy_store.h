/* Reference sets in the coordinator, for the verbs that need them there. */
#ifndef TCCP_CLI_POLICY_STORE_H
#define TCCP_CLI_POLICY_STORE_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

/* Uploads the file's bytes as far as they are not there yet, and says of it what `policy upload`
 * shows. Failures are reported. */
enum exit_code policy_store_upload(const struct cli *cli, struct client_session *session,
                                   const char *path, struct value **ret_shown);

/* The sets that the coordinator has or that the manifest names (ReferencesReply). */
enum exit_code policy_store_list(struct client_session *session,
                                 Tccp__AdminResponse **ret_response);

/* Reads a set and checks its digest. `name` is shown with the progress. */
enum exit_code policy_store_download(const struct cli *cli, struct client_session *session,
                                     const char *name, const struct digest *digest,
                                     struct bytes *ret_content);

#endif
