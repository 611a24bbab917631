#include "appliance/host/server.h"

#include "appliance/host/answers.h"
#include "lib/appliance/host_access.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CONNECTION_COUNT_MAX = 64 };

struct operator_session {
    const struct operator_server *server;
    struct digest key_id;
    struct connection *operator_side, *member_side;
    bool is_relay, is_greeted;
};

static bool is_operator(const struct operator_server *server, const struct digest *key_id)
{
    return host_settings_contain(&server->machine->settings, SETTING_OPERATORS,
                                 digest_view(key_id));
}

static enum status verify(void *argument, const struct view *chain, UNUSED size_t count,
                          struct refusal *ret_refusal)
{
    struct digest key_id;

    TRY(host_access_key_id(chain[0], &key_id, ret_refusal));
    return is_operator(argument, &key_id)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the key %s is not an operator's",
                        hex_short(digest_view(&key_id)).text);
}

static void frame_send(struct connection *connection, struct view frame)
{
    if (connection_send(connection, frame) != STATUS_OK) {
        connection_close(connection);
    }
}

static void greet(struct operator_session *session, enum status status, const char *sentence)
{
    OWN(bytes) struct bytes greeting = {0};

    if (host_reply_pack_status(status, sentence, &greeting) == STATUS_OK) {
        frame_send(session->operator_side, bytes_view(&greeting));
        session->is_greeted = status == STATUS_OK;
    }
    if (!session->is_greeted) {
        connection_close(session->operator_side);
    }
}

/* --- the relay --- */

static void on_member_open(UNUSED struct connection *connection, void *argument,
                           UNUSED const struct connection_peer *peer)
{
    greet(argument, STATUS_OK, "");
}

static void on_member_frame(UNUSED struct connection *connection, void *argument, struct view frame)
{
    const struct operator_session *session = argument;

    frame_send(session->operator_side, frame);
}

static void on_member_close(UNUSED struct connection *connection, void *argument,
                            UNUSED enum status reason, UNUSED const char *detail)
{
    struct operator_session *session = argument;

    session->member_side = NULL;
    if (!session->is_greeted) {
        greet(session, STATUS_NOT_READY, "tcd does not run there");
    }
    connection_close(session->operator_side);
}

static void relay_open(struct operator_session *session)
{
    const struct dial_config config = {
        .loop = session->server->loop,
        .address = session->server->member_address,
        .limits = {.frame_size_max = FRAME_SIZE_MAX},
        .callbacks = {on_member_open, on_member_frame, NULL, on_member_close},
        .argument = session,
    };

    if (session->server->machine->facts.init.image.role != IMAGE_MEMBER) {
        greet(session, STATUS_UNSUPPORTED, "it is a node, and only a member has a relay");
    } else if (connection_dial(&config, &session->member_side) != STATUS_OK) {
        on_member_close(NULL, session, STATUS_IO, "");
    }
}

/* --- an operator's connection --- */

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    const struct operator_server *server = argument;
    struct operator_session *session = calloc(1, sizeof *session);

    if (!session || host_access_key_id(peer->certificate, &session->key_id, NULL) != STATUS_OK) {
        free(session);
        connection_disown(connection);
        connection_close(connection);
        return;
    }
    session->server = server;
    session->operator_side = connection;
    session->is_relay = strcmp(peer->alpn, HOST_ALPN_RELAY) == 0;
    connection_set_argument(connection, session);
    connection_recognise(connection);
    connection_set_frame_size_max(connection, FRAME_SIZE_MAX);
    host_machine_end_network_trial(server->machine, false);
    if (session->is_relay) {
        relay_open(session);
    } else {
        greet(session, STATUS_OK, "");
    }
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    const struct operator_session *session = argument;
    const bool is_allowed = session->is_greeted && is_operator(session->server, &session->key_id);
    OWN(bytes) struct bytes reply = {0};

    if (is_allowed && session->member_side) {
        frame_send(session->member_side, frame);
    } else if (is_allowed && !session->is_relay &&
               host_request_answer(session->server->machine, &session->key_id, frame, &reply) ==
                   STATUS_OK) {
        frame_send(connection, bytes_view(&reply));
        /* After a request to reboot, the loop may not get another turn. */
        connection_flush(connection);
    } else {
        connection_close(connection);
    }
}

static void on_close(UNUSED struct connection *connection, void *argument,
                     UNUSED enum status reason, UNUSED const char *detail)
{
    struct operator_session *session = argument;

    if (session->member_side) {
        connection_disown(session->member_side);
        connection_close(session->member_side);
    }
    free(session);
}

/* --- listening --- */

static enum status tls_make(struct operator_server *server, struct tls_context **ret_tls,
                            struct digest *ret_key_id)
{
    static const char *const protocols[] = {HOST_ALPN_REQUESTS, HOST_ALPN_RELAY, NULL};
    const struct view seed = host_settings_value(&server->machine->settings, SETTING_HOST_KEY, 0);
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes certificate = {0};

    TRY(seed.size > 0 ? private_key_derive_p256(seed, &key) : STATUS_NOT_FOUND);
    TRY(host_access_certificate(key, &certificate));
    *ret_key_id = sha256(private_key_spki(key));
    return tls_context_new(
        &(struct tls_config){.role = TLS_SERVER,
                             .chain = &(struct view){certificate.data, certificate.size},
                             .chain_count = 1,
                             .private_key = key,
                             .alpn = protocols,
                             .peer_policy = TLS_PEER_REQUIRED,
                             .verify = verify,
                             .verify_argument = server},
        ret_tls);
}

static enum status listen_everywhere(struct operator_server *server, struct listener_config config,
                                     char *ret_error)
{
    static const char *const hosts[] = {"[::]", "0.0.0.0"};
    char address[ADDRESS_TEXT_SIZE];
    bool listens = false;

    /* One of them fails if the kernel lacks IPv6, or if the first socket serves both families. */
    config.address = address;
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        (void)snprintf(address, sizeof address, "%s:%d", hosts[i], HOST_ACCESS_PORT);
        listens |= listener_open(&config, &server->listeners[i], ret_error) == STATUS_OK;
    }
    return listens ? STATUS_OK : STATUS_IO;
}

enum status operator_server_open(struct operator_server *server, const char *address,
                                 char *ret_error)
{
    const struct host_settings *settings = &server->machine->settings;
    OWN(tls_context) struct tls_context *tls = NULL;
    struct listener_config config = {
        .loop = server->loop,
        .address = address,
        .connection_max = CONNECTION_COUNT_MAX,
        .limits = {.handshake_timeout_ms = HOST_HANDSHAKE_TIMEOUT_MS},
        .callbacks = {on_open, on_frame, NULL, on_close},
        .argument = server,
    };
    struct digest key_id;

    (void)snprintf(ret_error, LISTENER_ERROR_SIZE,
                   "the configuration has no usable key for the host");
    TRY(tls_make(server, &tls, &key_id));
    config.tls = tls;
    TRY(address ? listener_open(&config, &server->listeners[0], ret_error)
                : listen_everywhere(server, config, ret_error));
    log_event(LOG_NOTICE, "listening", "name=%s address=%s key=%s",
              host_settings_word(settings, SETTING_NAME, 0).text,
              address ? address : host_settings_address(settings, 0).right,
              hex_digest(&key_id).text);
    return STATUS_OK;
}

void operator_server_close(struct operator_server *server)
{
    for (size_t i = 0; i < ARRAY_SIZE(server->listeners); i++) {
        if (server->listeners[i]) {
            listener_close(TAKE(server->listeners[i]), NULL, NULL);
        }
    }
}
