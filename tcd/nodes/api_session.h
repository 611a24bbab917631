/* The head of every session, a node's or a user's: what a connection of the API does with its
 * frames. */
#ifndef TCCP_TCD_API_SESSION_H
#define TCCP_TCD_API_SESSION_H

#include "lib/transport/connection.h"

struct api_session {
    void (*on_frame)(struct api_session *session, struct view frame);
    /* The last call; the session frees itself. */
    void (*on_close)(struct api_session *session, enum status reason, const char *detail);
};

#endif
