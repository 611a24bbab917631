/* Opens sessions with the settings of the command line. */
#ifndef TCCP_CLI_CONNECT_H
#define TCCP_CLI_CONNECT_H

#include "cli/common/settings.h"

#include "lib/settings/user_key.h"

#define identity_load(cli, ...) user_identity_load(CLI_SETTINGS(cli), __VA_ARGS__)

/* For the commands that lead from a restored seed to the next one. None of them sends a secret. */
#define OLD_EPOCH_OPTION                                                                           \
    {                                                                                              \
        "old-epoch", 0, NULL, "accept a coordinator that was restored from before a rotation"      \
    }

/* `bare`: see user_identity_load(). Over a unix socket there is neither identity nor verification:
 * the socket belongs to the member's own machine. */
enum exit_code cli_session_open(const struct cli *cli, bool bare,
                                struct client_session **ret_session);
/* The same with this address in place of --addr. */
enum exit_code cli_session_open_at(const struct cli *cli, const char *address,
                                   struct client_session **ret_session);
/* A session with a closed member's local socket, as with --addr relay:HOST. */
enum exit_code cli_session_open_relay(const struct cli *cli, const char *host,
                                      const struct private_key *key,
                                      struct client_session **ret_session);

/* Opens a session, calls session_ask() and closes the session. */
enum exit_code ask_once(const struct cli *cli, enum session_kind kind, const char *what,
                        Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response);

/* The same for a SESSION_CHANGE that is answered with Done, which is then printed. */
enum exit_code change_once(const struct cli *cli, const char *what, Tccp__AdminRequest *request);

#endif
