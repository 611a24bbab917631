#include "nodeagent/registration/registrant.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/daemon/file.h"
#include "lib/protocol/registration/renewal.h"
#include "lib/protocol/wire/node_message.h"
#include "nodeagent/registration/registrant_internal.h"

#include "nodeagent/registration/memory_files.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    DETAIL_SIZE = 256,
    /* The lease runs on CLOCK_BOOTTIME, timers do not: they stop while the machine sleeps. */
    LEASE_TICK_MS = 1000,
    LEASE_LENGTH_MIN_MS = 1000,
    BULK_QUEUED_SIZE_MAX = 128 * 1024, /* bytes on the connection, behind which none goes */
};

/* --- lease --- */

static void lease_watch(struct registrant *registrant)
{
    const uint64_t now_ms = time_boot_ms(), answer_by_ms = registrant->answer_by_ms;
    uint64_t next_ms = lease_left_ms(&registrant->own.lease, now_ms);

    if (answer_by_ms != 0 && answer_by_ms < now_ms + next_ms) {
        next_ms = answer_by_ms > now_ms ? answer_by_ms - now_ms : 0;
    }
    timer_start(registrant->lease_timer, next_ms < LEASE_TICK_MS ? next_ms : LEASE_TICK_MS);
}

static void on_lease_timer(void *argument)
{
    struct registrant *registrant = argument;

    if (registrant->own.id == 0) {
        return;
    }
    if (lease_is_live(&registrant->own.lease, time_boot_ms())) {
        if (registrant->answer_by_ms != 0 && time_boot_ms() >= registrant->answer_by_ms) {
            registrant_fail(registrant, STATUS_TIMEOUT, "it says nothing");
        }
        lease_watch(registrant);
        return;
    }
    registrant_forget_registration(registrant, "the lease is over");
    registrant_fail(registrant, STATUS_EXPIRED, "the lease is over");
}

void registrant_lease_given(struct registrant *registrant, uint64_t sent_ms, uint64_t lease_ms)
{
    struct own_registration *own = &registrant->own;

    /* One that is over before it began would have us register without end. */
    if (lease_ms < LEASE_LENGTH_MIN_MS) {
        registrant_forget_registration(registrant, "a lease too short to keep");
        registrant_fail(registrant, STATUS_MALFORMED, "a lease of %llu ms",
                        (unsigned long long)lease_ms);
        return;
    }
    lease_extend(&own->lease, sent_ms, lease_ms, own->lease_max_ms);
    own->renewed_ms = sent_ms;
    client_confirm(registrant->client);
    client_set_spread(registrant->client, registrant->return_spread_ms,
                      renewal_return_by_ms(own->lease.deadline_ms, own->lease.length_ms));
    registrant->state = REGISTRANT_LIVE;
    /* The next challenge comes after a third of the lease. */
    registrant_expect_answer(registrant);
}

void registrant_expect_answer(struct registrant *registrant)
{
    const uint64_t now_ms = time_boot_ms();

    /* Not by the connection's silence: a word about a VM is none about the lease. */
    connection_set_idle_timeout(client_connection(registrant->client), UINT_MAX);
    registrant->answer_by_ms = now_ms + lease_patience_ms(&registrant->own.lease, now_ms);
    lease_watch(registrant);
}

/* How long the client tries one member, and rests when all were tried. */
static unsigned attempt_patience_ms(void *argument)
{
    const struct registrant *registrant = argument;

    return registrant_id(registrant) == 0
               ? UINT_MAX
               : (unsigned)lease_patience_ms(&registrant->own.lease, time_boot_ms());
}

uint64_t registrant_id(const struct registrant *registrant)
{
    return lease_is_live(&registrant->own.lease, time_boot_ms()) ? registrant->own.id : 0;
}

static void own_clear(struct registrant *registrant)
{
    trusted_key_free(&registrant->own.key);
    bytes_free(&registrant->own.ca_certificate);
    bytes_free(&registrant->own.certificate);
    bytes_free(&registrant->own.sealed_volume_keys);
    registrant->own = (struct own_registration){0};
}

/* Without a registration and without a TPM there is nothing to say to a coordinator, whom each
 * Hello costs a quote. Who gives up after some attempts makes them. */
static void calling_update(struct registrant *registrant)
{
    if (registrant->own.id == 0 && !host_is_well(registrant->config.host) &&
        registrant->config.attempt_max == 0) {
        client_pause(registrant->client);
    } else {
        client_resume(registrant->client);
    }
}

static void on_host_health(void *argument, bool is_well)
{
    struct registrant *registrant = argument;

    calling_update(registrant);
    if (registrant->config.callbacks.on_tpm) {
        registrant->config.callbacks.on_tpm(registrant->config.argument, is_well);
    }
}

void registrant_forget_registration(struct registrant *registrant, const char *reason)
{
    uint64_t id = registrant->own.id;

    own_clear(registrant);
    client_set_spread(registrant->client, registrant->return_spread_ms, 0);
    timer_stop(registrant->lease_timer);
    client_set_tls(registrant->client, registrant->anonymous);
    calling_update(registrant);
    if (id == 0) {
        return;
    }
    log_event(LOG_WARNING, "registration-lost", "registration=%llu reason=\"%s\"",
              (unsigned long long)id, reason);
    if (registrant->config.callbacks.on_registration_lost) {
        registrant->config.callbacks.on_registration_lost(registrant->config.argument);
    }
}

/* --- the connection --- */

/* Whatever was under way on the connection is over. */
static void connection_over(struct registrant *registrant)
{
    registrant->state = REGISTRANT_CONNECTING;
    registrant->is_known = false;
    registrant->answer_by_ms = 0;
    registration_attempt_end(&registrant->attempt);
    evidence_outbox_clear(&registrant->outbox);
    host_forget(registrant->config.host, registrant);
}

void registrant_fail(struct registrant *registrant, enum status reason, const char *format, ...)
{
    struct connection *connection = client_connection(registrant->client);
    char detail[DETAIL_SIZE];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    connection_over(registrant);
    if (connection) {
        connection_abort(connection, reason, detail);
    }
}

void registrant_refused(struct registrant *registrant, const struct refusal *refusal, bool is_ours)
{
    const char *hint = refusal_hint(refusal->code);

    log_event(LOG_WARNING, is_ours ? "coordinator-refused" : "refused-by-coordinator",
              "coordinator=%s reason=%s text=\"%s\" detail=\"%s\"%s%s%s",
              client_address(registrant->client), refusal_name(refusal->code),
              refusal_sentence(refusal->code), refusal->detail, hint[0] ? " hint=\"" : "", hint,
              hint[0] ? "\"" : "");
    /* What we refuse ourselves is no word of the coordinator's about our registration. */
    if (!is_ours && refusal_cause(refusal->code) != REFUSAL_CAUSE_BUSY) {
        registrant_forget_registration(registrant, refusal_sentence(refusal->code));
    }
    registrant_fail(registrant, STATUS_REFUSED, "%s", refusal_sentence(refusal->code));
    if (registrant->config.callbacks.on_refused) {
        registrant->config.callbacks.on_refused(registrant->config.argument, refusal);
    }
}

void registrant_send(struct registrant *registrant, Tccp__NodeMessageKind kind, struct view payload)
{
    OWN(bytes) struct bytes frame = {0};
    enum status status = node_message_pack(kind, payload, &frame);

    if (status == STATUS_OK) {
        status = client_send(registrant->client, bytes_view(&frame));
    }
    if (status != STATUS_OK) {
        registrant_fail(registrant, status, "a message could not be sent: %s", status_text(status));
    }
}

static void on_drain(struct client *client, void *argument)
{
    struct registrant *registrant = argument;

    (void)client;
    if (registrant->state == REGISTRANT_REGISTERING) {
        registration_attempt_drained(&registrant->attempt);
    } else if (registrant->state == REGISTRANT_SENT_RENEWAL) {
        registrant_renewal_drained(registrant);
    }
}

enum status registrant_verify_member(void *argument, const struct view *chain, size_t count,
                                     struct refusal *ret_refusal)
{
    struct registrant *registrant = argument;
    struct certificate certificate;

    return member_chain_check(chain, count,
                              &(struct bundle_expectation){
                                  .perimeter_id = registrant->config.perimeter_id,
                                  .memory = registrant->memory,
                                  .now_s = time_wall_s(),
                              },
                              &registrant->trust, &certificate, ret_refusal);
}

/* A registered node gets no bundle, so it learns of a succession from the member's certificate. A
 * full disk must not cost it the lease. The failure is logged, and the next registration writes. */
static void succession_remember(struct registrant *registrant)
{
    const struct perimeter_memory *seen = &registrant->trust.seen;
    const struct perimeter_memory keys = {.succession = seen->succession, .chain = seen->chain};

    if (perimeter_memory_raise(&registrant->memory, &keys)) {
        (void)!memory_files_store(registrant->memory_path, &registrant->memory);
    }
}

static void on_open(struct client *client, void *argument, const struct connection_peer *peer)
{
    struct registrant *registrant = argument;

    (void)peer;
    connection_over(registrant);
    if (channel_of_connection(client_connection(client), &registrant->channel) != STATUS_OK) {
        registrant_fail(registrant, STATUS_CRYPTO, "the connection cannot be bound to");
        return;
    }
    if (registrant_id(registrant) == 0) {
        registrant_registration_begin(registrant);
        return;
    }
    succession_remember(registrant);
    /* Only the connection authenticates commands about VMs (CLOSED-19). */
    if (!view_equal(perimeter_key_view(&registrant->trust.endorsement.tc_sign),
                    perimeter_key_view(&registrant->own.tc_sign))) {
        registrant_fail(registrant, STATUS_UNTRUSTED, "the coordinator has another seed");
        return;
    }
    registrant_renewal_resume(registrant);
}

/* A node's certificate ends with the endorsement under which it registered. */
static bool certificate_has_expired(const struct own_registration *own)
{
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct certificate certificate;
    struct refusal refusal = {0};

    return own->id != 0 &&
           public_key_parse(perimeter_key_view(&own->tc_sign), &tc_sign) == STATUS_OK &&
           certificate_check(bytes_view(&own->certificate), tc_sign, &own->scope, time_wall_s(),
                             &certificate, &refusal) == STATUS_REFUSED &&
           refusal.code == REFUSAL_CERTIFICATE_EXPIRED;
}

static void on_failure(struct client *client, void *argument, enum status reason,
                       const char *detail, bool is_final)
{
    struct registrant *registrant = argument;

    connection_over(registrant);
    log_event(LOG_WARNING, "coordinator-connection-lost", "reason=\"%s\" detail=\"%s\"",
              status_text(reason), detail);
    /* No member accepts it on a new connection. Waiting for the lease to run out would put the VMs
     * at risk for nothing. */
    if (certificate_has_expired(&registrant->own)) {
        registrant_forget_registration(registrant, "its certificate has expired");
    } else if (registrant->own.id != 0 &&
               registrant->trust.endorsement.epoch > registrant->own.scope.epoch) {
        const struct lease lease = registrant->own.lease;

        registrant_forget_registration(registrant, "the coordinator has a new seed");
        if (!is_final) {
            client_start_over(client, renewal_register_by_ms(lease.deadline_ms, lease.length_ms));
        }
    }
    if (registrant->config.callbacks.on_failure) {
        registrant->config.callbacks.on_failure(registrant->config.argument, reason, detail,
                                                is_final);
    }
}

/* --- messages --- */

static void take_refused(struct registrant *registrant, struct view payload)
{
    struct refusal refusal = node_message_read_refused(payload);

    if (registration_attempt_try_other_ek(&registrant->attempt, &refusal)) {
        connection_over(registrant);
    } else {
        registrant_refused(registrant, &refusal, false);
    }
}

static void take_not_leader(struct registrant *registrant, struct view payload)
{
    OWN(message)
    Tccp__NotLeader *message = (Tccp__NotLeader *)protobuf_unpack(
        &tccp__not_leader__descriptor, payload, REGISTRATION_HELLO_SIZE_MAX);

    connection_over(registrant);
    log_event(LOG_INFO, "redirected", "from=%s to=%s", client_address(registrant->client),
              message && message->address[0] ? message->address : "-");
    (void)client_redirect(registrant->client, message ? message->address : NULL);
}

#define STATE(state) (1U << (state))
#define REGISTERED                                                                                 \
    (STATE(REGISTRANT_LIVE) | STATE(REGISTRANT_RENEWING) | STATE(REGISTRANT_SENT_RENEWAL))
#define CONNECTED (STATE(REGISTRANT_REGISTERING) | REGISTERED)

/* Which message may come in which states, and what takes it; what else comes while we register is
 * the attempt's. */
static const struct {
    Tccp__NodeMessageKind kind;
    unsigned states;
    void (*take)(struct registrant *registrant, struct view payload);
} steps[] = {
    {TCCP__NODE_MESSAGE_KIND__RENEW_CHALLENGE,
     STATE(REGISTRANT_LIVE) | STATE(REGISTRANT_SENT_RENEWAL), registrant_renewal_challenge},
    {TCCP__NODE_MESSAGE_KIND__EVIDENCE_GO, STATE(REGISTRANT_SENT_RENEWAL), registrant_renewal_go},
    {TCCP__NODE_MESSAGE_KIND__RENEW_ACCEPTED, STATE(REGISTRANT_SENT_RENEWAL),
     registrant_renewal_accepted},
    {TCCP__NODE_MESSAGE_KIND__REFUSED, CONNECTED, take_refused},
    {TCCP__NODE_MESSAGE_KIND__NOT_LEADER, CONNECTED, take_not_leader},
};

/* Messages about VMs come at any time while the registration is live. */
static bool take_vm_message(const struct registrant *registrant, const Tccp__NodeMessage *message)
{
    const struct registrant_config *config = &registrant->config;

    return REGISTERED & STATE(registrant->state) && registrant->own.id != 0 &&
           config->callbacks.on_vm_message &&
           config->callbacks.on_vm_message(config->argument, message->kind,
                                           protobuf_view(message->payload));
}

static void on_frame(struct client *client, void *argument, struct view frame)
{
    struct registrant *registrant = argument;
    Tccp__NodeMessage *message = node_message_unpack(frame);

    (void)client;
    if (!message) {
        registrant_fail(registrant, STATUS_MALFORMED, "a frame that is no message");
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        if (steps[i].kind == message->kind && steps[i].states & STATE(registrant->state)) {
            steps[i].take(registrant, protobuf_view(message->payload));
            node_message_free(message);
            return;
        }
    }
    if (registrant->state == REGISTRANT_REGISTERING) {
        registration_attempt_take(&registrant->attempt, message);
    } else if (!take_vm_message(registrant, message)) {
        registrant_fail(registrant, STATUS_MALFORMED, "message %d out of order",
                        (int)message->kind);
    }
    node_message_free(message);
}

enum status registrant_send_vm(struct registrant *registrant, Tccp__NodeMessageKind kind,
                               struct view payload)
{
    OWN(bytes) struct bytes frame = {0};
    const struct connection *connection;

    if (!(REGISTERED & STATE(registrant->state)) || registrant_id(registrant) == 0) {
        return STATUS_NOT_READY;
    }
    connection = client_connection(registrant->client);
    if ((kind == TCCP__NODE_MESSAGE_KIND__CONSOLE_FRAME ||
         kind == TCCP__NODE_MESSAGE_KIND__SHARE_EVIDENCE) &&
        connection && connection_queued_size(connection) > BULK_QUEUED_SIZE_MAX) {
        return STATUS_BUSY;
    }
    TRY(node_message_pack(kind, payload, &frame));
    return client_send(registrant->client, bytes_view(&frame));
}

enum status registrant_identity(const struct registrant *registrant,
                                struct registrant_identity *ret_identity)
{
    const struct own_registration *own = &registrant->own;

    if (registrant_id(registrant) == 0) {
        return STATUS_NOT_READY;
    }
    *ret_identity = (struct registrant_identity){
        .registration_id = own->id,
        .scope = own->scope,
        .ek_name = bytes_view(&host_ek(registrant->config.host)->name),
        .tc_sign = perimeter_key_view(&own->tc_sign),
        .ca_certificate = bytes_view(&own->ca_certificate),
        .certificate = bytes_view(&own->certificate),
        .sealed_volume_keys = bytes_view(&own->sealed_volume_keys),
        .tk_sign = own->key.sign,
        .tk_kem = own->key.kem,
        .renewed_ms = own->renewed_ms,
    };
    return STATUS_OK;
}

/* --- start and end --- */

static enum status anonymous_make(struct registrant *registrant)
{
    static const char *const protocols[] = {ALPN_NODE, NULL};

    return tls_context_new(&(struct tls_config){.role = TLS_CLIENT,
                                                .alpn = protocols,
                                                .verify = registrant_verify_member,
                                                .verify_argument = registrant},
                           &registrant->anonymous);
}

static enum status connect_start(struct registrant *registrant)
{
    const struct registrant_config *config = &registrant->config;

    return client_open(
        &(struct client_config){
            .loop = config->loop,
            .addresses = config->addresses,
            .address_count = config->address_count,
            .tls = registrant->anonymous,
            .verify = registrant_verify_member,
            .verify_argument = registrant,
            /* The peer is a member, or there is no connection: it may send whole messages. */
            .limits = {.frame_size_max = FRAME_SIZE_MAX},
            .attempt_max = config->attempt_max,
            .patience_ms = attempt_patience_ms,
            .callbacks = {on_open, on_frame, on_failure, on_drain},
            .argument = registrant,
        },
        &registrant->client);
}

enum status registrant_start(const struct registrant_config *config,
                             struct registrant **ret_registrant)
{
    struct registrant *registrant = calloc(1, sizeof *registrant);
    enum status status = STATUS_NO_MEMORY;

    if (!registrant) {
        return STATUS_NO_MEMORY;
    }
    registrant->config = *config;
    registrant->memory_path = strdup(config->memory_path);
    registrant->bundle_path = strdup(config->bundle_path);
    if (registrant->memory_path && registrant->bundle_path) {
        status = memory_files_load(registrant->memory_path, &registrant->memory);
        registrant->memory.pinned = config->succession_pin;
        (void)perimeter_memory_raise(&registrant->memory,
                                     &(struct perimeter_memory){.epoch = config->epoch_min});
        /* Whatever it holds is only used if the coordinator names it, and is checked then. */
        (void)!file_read(registrant->bundle_path, BUNDLE_SIZE_MAX, &registrant->bundle);
    }
    if (status == STATUS_OK) {
        status = anonymous_make(registrant);
    }
    if (status == STATUS_OK) {
        status = timer_new(config->loop, on_lease_timer, registrant, &registrant->lease_timer);
    }
    if (status == STATUS_OK) {
        status = connect_start(registrant);
    }
    if (status != STATUS_OK) {
        timer_free(registrant->lease_timer);
        registrant->state = REGISTRANT_STOPPED;
        registrant_free(registrant);
        return status;
    }
    host_watch(config->host, on_host_health, registrant);
    calling_update(registrant);
    *ret_registrant = registrant;
    return STATUS_OK;
}

void registrant_stop(struct registrant *registrant)
{
    if (registrant->state == REGISTRANT_STOPPED) {
        return;
    }
    connection_over(registrant);
    registrant->state = REGISTRANT_STOPPED;
    host_watch(registrant->config.host, NULL, NULL);
    timer_free(TAKE(registrant->lease_timer));
    client_close(TAKE(registrant->client));
}

void registrant_free(struct registrant *registrant)
{
    ASSERT(registrant->state == REGISTRANT_STOPPED);
    own_clear(registrant);
    tls_context_release(registrant->anonymous);
    bytes_free(&registrant->bundle);
    free(registrant->memory_path);
    free(registrant->bundle_path);
    free(registrant);
}
