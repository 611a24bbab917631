/*
 * Asks the coordinator in rounds for as long as the program runs, through changes of leader and
 * outages of any length. Only a refusal, a loss of trust or a failure to write ends it.
 */
#ifndef TCCP_CLI_WATCH_H
#define TCCP_CLI_WATCH_H

#include "cli/common/connect.h"

struct watch {
    unsigned interval_ms; /* between the end of a round and the next one */
    /* Sends the round's first request with session_stream_send(). A round begins again when its
     * connection is lost. */
    void (*begin)(void *argument);
    /* Either sends the next request, or sets *is_done. */
    enum exit_code (*on_answer)(void *argument, const Tccp__AdminResponse *answer, bool *is_done);
    /* No round has been completed for several seconds. Called once for each outage. */
    void (*on_outage)(void *argument);
    void *argument;
};

/* `what`: as for session_ask(). The first round begins at once. */
enum exit_code watch_run(struct client_session *session, const char *what,
                         const struct watch *watch);

#endif
