/* The commands of tccp-share (docs/man/tccp-share.1). */
#ifndef TCCP_SHARE_COMMANDS_H
#define TCCP_SHARE_COMMANDS_H

#include "lib/client/session/session.h"
#include "lib/client/share/share_state.h"
#include "lib/settings/user_settings.h"

/* What the command line and the context say. */
struct share_call {
    struct client_context client;
    struct user_settings settings;
    struct trust_anchor anchor;
    struct share_state state;
    const char *argument, *bundle_path; /* may be NULL */
    bool is_pinned, is_json, is_confirmed;
    struct address_list addresses; /* These two are set by share_prepare(). */
    struct private_key *key;
};

/* Reads the members' addresses and the service's key. */
enum exit_code share_prepare(struct share_call *call);
/* Then opens a session with a self-signed certificate, which is valid for ten minutes. */
enum exit_code share_connect(const struct share_call *call, const struct client_context *client,
                             struct client_session **ret_session);

enum exit_code share_serve(struct share_call *call);
enum exit_code share_show_status(struct share_call *call);
enum exit_code share_approve(struct share_call *call);
enum exit_code share_unpin(struct share_call *call);
enum exit_code share_show_log(struct share_call *call);

#endif
