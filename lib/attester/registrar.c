#include "lib/attester/registrar.h"

#include "lib/base/message.h"
#include "lib/perimeter/member_chain.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

#define ALPN_NODE "tccp-node/1"

enum { RETRY_BASE_MS = 250, RETRY_MAX_MS = 10000 };

struct registrar {
    struct registrar_config config;
    char *addresses[CLIENT_ADDRESS_MAX]; /* copies: a later attempt needs them again */
    struct perimeter_memory memory;
    struct tls_context *tls;
    struct client *client;
    struct timer *retry;
    struct backoff backoff;
    struct cluster_trust trust; /* of the connection that is being made or open */
    struct registration_attempt attempt;
};

/* --- attempts --- */

static void drop_client(struct registrar *registrar)
{
    registration_attempt_end(&registrar->attempt);
    if (registrar->client) {
        client_close(TAKE(registrar->client));
    }
}

/* This attempt is over; after a while the next begins. */
static void fail(struct registrar *registrar, const struct refusal *refusal, bool by_coordinator,
                 const char *detail)
{
    drop_client(registrar);
    timer_start(registrar->retry, backoff_next_ms(&registrar->backoff));
    registrar->config.callbacks.on_failure(registrar->config.callbacks.argument, refusal,
                                           by_coordinator, detail);
}

static void on_attempt_failure(void *argument, enum status reason, const struct refusal *refusal,
                               const char *detail)
{
    (void)reason;
    fail(argument, refusal, false, refusal ? refusal->detail : detail);
}

static enum status on_verified(void *argument, const struct bundle *bundle)
{
    struct registrar *registrar = argument;

    (void)perimeter_memory_raise(&registrar->memory, &bundle->seen);
    return STATUS_OK;
}

static enum status on_accepted(void *argument, struct admission *admission)
{
    struct registrar *registrar = argument;
    const struct registrar_callbacks *callbacks = &registrar->config.callbacks;

    client_confirm(registrar->client);
    backoff_reset(&registrar->backoff);
    callbacks->on_registered(callbacks->argument, &registrar->attempt, admission);
    return STATUS_OK;
}

/* --- the connection --- */

static enum status verify_coordinator(void *argument, const struct view *chain, size_t count,
                                      struct refusal *ret_refusal)
{
    struct registrar *registrar = argument;
    struct bundle_expectation expectation = {
        .perimeter_id = registrar->config.perimeter_id,
        .memory = registrar->memory,
        .now_s = time_wall_s(),
    };
    struct certificate certificate;

    return member_chain_check(chain, count, &expectation, &registrar->trust, &certificate,
                              ret_refusal);
}

static void on_open(struct client *client, void *argument, const struct connection_peer *peer)
{
    struct registrar *registrar = argument;
    struct registration_attempt_config config = {
        .role = registrar->config.role,
        .command_level = registrar->config.command_level,
        .perimeter_id = registrar->config.perimeter_id,
        .memory = registrar->memory,
        .memory_is_locked = registrar->config.memory_is_locked,
        .host = registrar->config.host,
        .client = client,
        .trust = &registrar->trust,
        .callbacks = {on_verified, on_accepted, on_attempt_failure},
        .argument = registrar,
    };

    (void)peer;
    if (channel_of_connection(client_connection(client), &config.channel) != STATUS_OK) {
        fail(registrar, NULL, false, "the connection cannot be bound to");
        return;
    }
    registration_attempt_begin(&registrar->attempt, &config);
}

static void on_drain(struct client *client, void *argument)
{
    struct registrar *registrar = argument;

    (void)client;
    registration_attempt_drained(&registrar->attempt);
}

static void take_not_leader(struct registrar *registrar, struct view payload)
{
    OWN(message)
    Tccp__NotLeader *message = (Tccp__NotLeader *)protobuf_unpack(&tccp__not_leader__descriptor,
                                                                  payload, NODE_MESSAGE_SIZE_MAX);

    registration_attempt_end(&registrar->attempt);
    (void)client_redirect(registrar->client, message ? message->address : NULL);
}

static void on_frame(struct client *client, void *argument, struct view frame)
{
    struct registrar *registrar = argument;
    Tccp__NodeMessage *message = node_message_unpack(frame);
    struct refusal refusal;

    (void)client;
    if (!message) {
        fail(registrar, NULL, false, "a frame that is no message");
        return;
    }
    if (message->kind == TCCP__NODE_MESSAGE_KIND__NOT_LEADER) {
        take_not_leader(registrar, protobuf_view(message->payload));
    } else if (message->kind == TCCP__NODE_MESSAGE_KIND__REFUSED) {
        refusal = node_message_read_refused(protobuf_view(message->payload));
        if (!registration_attempt_try_other_ek(&registrar->attempt, &refusal)) {
            fail(registrar, &refusal, true, refusal.detail);
        }
    } else {
        registration_attempt_take(&registrar->attempt, message);
    }
    node_message_free(message);
}

static void on_client_failure(struct client *client, void *argument, enum status reason,
                              const char *detail, bool is_final)
{
    struct registrar *registrar = argument;

    (void)client;
    (void)reason;
    (void)is_final;
    registration_attempt_end(&registrar->attempt);
    registrar->config.callbacks.on_failure(registrar->config.callbacks.argument, NULL, false,
                                           detail);
}

/* --- from outside --- */

static void start(void *argument)
{
    struct registrar *registrar = argument;
    struct client_config config = {
        .loop = registrar->config.loop,
        .addresses = (const char *const *)registrar->addresses,
        .address_count = registrar->config.address_count,
        .tls = registrar->tls,
        .limits = {.frame_size_max = FRAME_SIZE_MAX},
        .callbacks = {on_open, on_frame, on_client_failure, on_drain},
        .argument = registrar,
    };

    if (client_open(&config, &registrar->client) != STATUS_OK) {
        timer_start(registrar->retry, backoff_next_ms(&registrar->backoff));
    }
}

static enum status addresses_copy(struct registrar *registrar,
                                  const struct registrar_config *config)
{
    ASSERT(config->address_count > 0 && config->address_count <= CLIENT_ADDRESS_MAX);
    for (size_t i = 0; i < config->address_count; i++) {
        registrar->addresses[i] = strdup(config->addresses[i]);
        if (!registrar->addresses[i]) {
            return STATUS_NO_MEMORY;
        }
    }
    registrar->config.addresses = NULL; /* The caller's. */
    registrar->memory = config->memory;
    return STATUS_OK;
}

DEFINE_OWN_POINTER(registrar, registrar_close)

enum status registrar_open(const struct registrar_config *config, struct registrar **ret_registrar)
{
    static const char *const protocols[] = {ALPN_NODE, NULL};
    OWN(registrar) struct registrar *registrar = calloc(1, sizeof *registrar);
    struct tls_config tls = {.role = TLS_CLIENT, .alpn = protocols, .verify = verify_coordinator};

    if (!registrar) {
        return STATUS_NO_MEMORY;
    }
    registrar->config = *config;
    registrar->backoff = (struct backoff){.base_ms = RETRY_BASE_MS, .max_ms = RETRY_MAX_MS};
    tls.verify_argument = registrar;
    TRY(addresses_copy(registrar, config));
    TRY(tls_context_new(&tls, &registrar->tls));
    TRY(timer_new(config->loop, start, registrar, &registrar->retry));
    start(registrar);
    *ret_registrar = TAKE(registrar);
    return STATUS_OK;
}

void registrar_close(struct registrar *registrar)
{
    drop_client(registrar);
    timer_free(registrar->retry);
    tls_context_release(registrar->tls);
    for (size_t i = 0; i < CLIENT_ADDRESS_MAX; i++) {
        free(registrar->addresses[i]);
    }
    free(registrar);
}
