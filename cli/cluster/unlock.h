/* The operator's side of lib/perimeter/tpm_lock.h: a member opens what key holders have locked. */
#ifndef TCCP_CLI_UNLOCK_H
#define TCCP_CLI_UNLOCK_H

#include "cli/common/connect.h"

/* Replaces the locked signatures in the document, and in its file if that can be written. Nothing
 * is sent if there are none. */
enum exit_code unlock_signatures(const struct cli *cli, struct client_session *member,
                                 const char *path, Tccp__SignedDocument *document);
/* Replaces the locked shares in the order. */
enum exit_code unlock_shares(const struct cli *cli, struct client_session *member,
                             Tccp__RestoreOrder *order);

/* `cluster unlock` */
enum exit_code cluster_unlock(struct cli *cli);

#endif
