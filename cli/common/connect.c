#include "cli/common/connect.h"

#include "cli/common/host_dial.h"

#include "lib/appliance/host_access.h"

#include <stdlib.h>

static enum exit_code open_with(const struct cli *cli, struct session_config *config,
                                struct client_session **ret_session)
{
    config->waits_for_members = option_is_set(cli, "wait");
    config->timeout_is_fixed = option_is_set(cli, "timeout");
    config->accepts_old_epoch = option_is_set(cli, "old-epoch");
    return client_session_open(&cli->client, config, ret_session);
}

struct host_relay {
    struct session_relay base;
    struct host_dial dial;
};

static struct host_dial *dial_of(struct session_relay *relay)
{
    return &((struct host_relay *)relay)->dial;
}

static enum exit_code relay_start(struct session_relay *relay, struct uv_loop_s *loop,
                                  const struct client_callbacks *callbacks, void *argument,
                                  struct client **ret_transport)
{
    return host_dial_start(dial_of(relay), loop, callbacks, argument, ret_transport);
}

static bool relay_greet(struct session_relay *relay, struct client *transport, struct view frame)
{
    return host_dial_greet(dial_of(relay), transport, frame);
}

static enum exit_code on_relay_failure(struct session_relay *relay, enum status reason,
                                       const char *detail, bool waits)
{
    return host_dial_gives_up(dial_of(relay), reason, waits)
               ? host_dial_report(dial_of(relay), detail)
               : EXIT_DONE;
}

static void relay_close(struct session_relay *relay)
{
    host_dial_free(dial_of(relay));
    free(relay);
}

enum exit_code cli_session_open_relay(const struct cli *cli, const char *host,
                                      const struct private_key *key,
                                      struct client_session **ret_session)
{
    struct host_relay *relay = calloc(1, sizeof *relay);
    enum exit_code result;

    if (!relay) {
        return report_status(cli, "start", STATUS_NO_MEMORY);
    }
    result = host_dial_prepare(&relay->dial, cli, host, key, HOST_ALPN_RELAY);
    if (result != EXIT_DONE) {
        relay_close(&relay->base);
        return result;
    }
    relay->base = (struct session_relay){relay->dial.host.addresses.count, relay_start, relay_greet,
                                         on_relay_failure, relay_close};
    return open_with(cli, &(struct session_config){.relay = &relay->base}, ret_session);
}

static enum exit_code open_at(const struct cli *cli, struct session_config *config, bool bare,
                              struct client_session **ret_session)
{
    for (size_t i = 0; i < config->addresses.count; i++) {
        const char *host = address_relay_host(config->addresses.items[i]);

        if (host) {
            return config->addresses.count == 1
                       ? cli_session_open_relay(cli, host, NULL, ret_session)
                       : report_usage(cli, "relay:%s must be the only address", host);
        }
    }
    CLI_TRY(user_credentials_load(CLI_SETTINGS(cli), bare, config));
    return open_with(cli, config, ret_session);
}

enum exit_code cli_session_open(const struct cli *cli, bool bare,
                                struct client_session **ret_session)
{
    struct session_config config = {.relay = NULL};

    CLI_TRY(setting_addresses(cli, &config.addresses));
    return open_at(cli, &config, bare, ret_session);
}

enum exit_code cli_session_open_at(const struct cli *cli, const char *address,
                                   struct client_session **ret_session)
{
    struct session_config config = {.addresses = {.count = 1, .items = {address}}};

    return address ? open_at(cli, &config, false, ret_session)
                   : cli_session_open(cli, false, ret_session);
}

enum exit_code ask_once(const struct cli *cli, enum session_kind kind, const char *what,
                        Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    OWN(client_session) struct client_session *session = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    return session_ask(session, kind, what, request, ret_response);
}

enum exit_code change_once(const struct cli *cli, const char *what, Tccp__AdminRequest *request)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(ask_once(cli, SESSION_CHANGE, what, request, &response));
    return done_show(cli, response->done);
}
