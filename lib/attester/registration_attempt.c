#include "lib/attester/registration_attempt.h"

#include "lib/base/format.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/address.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <string.h>

enum {
    /* The coordinator waits a minute for the evidence, counted from the handshake. */
    ATTEST_MS_MAX = 40 * 1000,
    DETAIL_SIZE = 256,
};

enum status channel_of_connection(const struct connection *connection, struct channel *ret_channel)
{
    const struct tls *tls = connection_tls(connection);
    struct digest exporter;

    TRY(tls_exporter(tls, EXPORTER_LABEL, (struct view){0}, &exporter));
    memcpy(ret_channel->exporter, exporter.bytes, EXPORTER_SIZE);
    ret_channel->server_certificate = sha256(tls_peer_certificate(tls));
    return STATUS_OK;
}

PRINTF_LIKE(4, 5)
static void fail(struct registration_attempt *attempt, enum status reason,
                 const struct refusal *refusal, const char *format, ...)
{
    char detail[DETAIL_SIZE];

    FORMAT_ARGUMENTS(detail, sizeof detail, format);
    attempt->config.callbacks.on_failure(attempt->config.argument, reason, refusal, detail);
}

/* The next word is the coordinator's, for which it has this long from now on. */
static void expect_answer(const struct registration_attempt *attempt)
{
    connection_set_idle_timeout(client_connection(attempt->config.client),
                                COORDINATOR_ANSWER_TIMEOUT_MS);
}

/* --- Hello --- */

static enum status say_hello(struct registration_attempt *attempt)
{
    const struct registration_attempt_config *config = &attempt->config;
    const struct tpm_identity *identity = host_identity(config->host);
    const struct tpm_ek *ek = host_ek(config->host);
    struct attester_config session = {
        .role = config->role,
        .command_level = config->command_level,
        .holds_vms = config->holds_vms,
        .perimeter_id = config->perimeter_id,
        .memory = config->memory,
        .channel = config->channel,
        .tc_sign = perimeter_key_view(&config->trust->endorsement.tc_sign),
        .ek_certificate = bytes_view(&ek->certificate),
        .ek_issuers = bytes_view(&ek->issuers),
        .ek_public = bytes_view(&ek->public_area),
        .ak_public = bytes_view(&identity->ak_public),
        .bundle = config->bundle,
        .now_s = time_wall_s(),
    };
    OWN(bytes) struct bytes hello = {0};
    OWN(bytes) struct bytes frame = {0};

    TRY(trusted_key_new(&attempt->key));
    session.tk_sign = attempt->key.sign;
    memcpy(session.tk_kem, attempt->key.kem_point, sizeof session.tk_kem);
    entropy_fill(session.nonce, sizeof session.nonce);
    TRY(attester_new(&session, &attempt->attester));
    TRY(attester_begin(attempt->attester, &hello));
    TRY(node_message_pack(TCCP__NODE_MESSAGE_KIND__REGISTER_HELLO, bytes_view(&hello), &frame));
    TRY(client_send(config->client, bytes_view(&frame)));
    expect_answer(attempt);
    return STATUS_OK;
}

void registration_attempt_begin(struct registration_attempt *attempt,
                                const struct registration_attempt_config *config)
{
    enum status status;

    registration_attempt_end(attempt);
    attempt->config = *config;
    status = say_hello(attempt);
    if (status != STATUS_OK) {
        fail(attempt, status, NULL, "the registration could not begin: %s", status_text(status));
    }
}

/* --- the coordinator's messages, and the TPM's work --- */

static enum status take_bundle(struct registration_attempt *attempt, struct view payload,
                               struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes bundle = {0};

    TRY(bytes_copy(payload, &bundle));
    return attester_take_bundle(attempt->attester, &bundle, ret_refusal);
}

static enum status send_evidence(struct registration_attempt *attempt,
                                 const struct host_report *report)
{
    const struct attester_result result = {.activated = secret_view(&report->activated),
                                           .evidence = host_evidence_view(&report->evidence)};
    OWN(bytes) struct bytes evidence = {0};

    TRY(attester_evidence(attempt->attester, &result, &evidence));
    return evidence_outbox_send(&attempt->outbox, attempt->config.client,
                                attester_announcement(attempt->attester), &evidence);
}

static void evidence_progress(struct registration_attempt *attempt, enum status status)
{
    if (status != STATUS_OK) {
        fail(attempt, status, NULL, "the evidence could not be sent: %s", status_text(status));
    } else {
        expect_answer(attempt);
    }
}

static void attested(void *argument, struct host_report *report)
{
    struct registration_attempt *attempt = argument;

    if (report->status != STATUS_OK) {
        fail(attempt, report->status, NULL, "this host could not attest: %s",
             host_report_error(report->status));
        return;
    }
    attempt->boot = report->evidence.boot;
    attempt->step = REGISTRATION_ATTESTED;
    evidence_progress(attempt, send_evidence(attempt, report));
}

static enum status take_challenge(struct registration_attempt *attempt, struct view payload,
                                  struct refusal *ret_refusal)
{
    const struct registration_attempt_config *config = &attempt->config;
    const struct bundle *bundle;
    struct attester_task task;

    TRY(attester_challenge(attempt->attester, payload, &task, ret_refusal));
    bundle = attester_bundle(attempt->attester);
    TRY(manifest_memory_check(bundle->manifest, config->memory_is_locked, ret_refusal));
    TRY(config->callbacks.on_verified(config->argument, bundle));
    attempt->step = REGISTRATION_ATTESTING;
    return host_submit(config->host,
                       &(struct host_task){.credential_blob = task.credential_blob,
                                           .credential_secret = task.credential_secret,
                                           .qualifying = task.qualifying,
                                           .demand = task.demand,
                                           .deadline_ms = time_boot_ms() + ATTEST_MS_MAX},
                       attested, attempt);
}

static enum status take_go(struct registration_attempt *attempt, struct view payload,
                           struct refusal *ret_refusal)
{
    (void)payload;
    (void)ret_refusal;
    TRY(evidence_outbox_go(&attempt->outbox, attempt->config.client));
    expect_answer(attempt);
    return STATUS_OK;
}

static enum status take_accepted(struct registration_attempt *attempt, struct view payload,
                                 struct refusal *ret_refusal)
{
    OWN(admission) struct admission admission = {0};

    TRY(attester_accepted(attempt->attester, payload, &admission, ret_refusal));
    return attempt->config.callbacks.on_accepted(attempt->config.argument, &admission);
}

/* Which message may come when, what takes it, and what is said when that failed. */
static const struct {
    Tccp__NodeMessageKind kind;
    enum registration_step step;
    enum status (*take)(struct registration_attempt *attempt, struct view payload,
                        struct refusal *ret_refusal);
    const char *failure;
} steps[] = {
    {TCCP__NODE_MESSAGE_KIND__PERIMETER_BUNDLE, REGISTRATION_SAID_HELLO, take_bundle,
     "the perimeter's documents could not be taken"},
    {TCCP__NODE_MESSAGE_KIND__REGISTER_CHALLENGE, REGISTRATION_SAID_HELLO, take_challenge,
     "the challenge could not be taken up"},
    {TCCP__NODE_MESSAGE_KIND__EVIDENCE_GO, REGISTRATION_ATTESTED, take_go,
     "the evidence could not be sent"},
    {TCCP__NODE_MESSAGE_KIND__REGISTER_ACCEPTED, REGISTRATION_ATTESTED, take_accepted,
     "the registration could not be taken up"},
};

void registration_attempt_take(struct registration_attempt *attempt,
                               const Tccp__NodeMessage *message)
{
    struct refusal refusal = {0};
    enum status status;

    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        if (steps[i].kind == message->kind && steps[i].step == attempt->step) {
            status = steps[i].take(attempt, protobuf_view(message->payload), &refusal);
            if (status != STATUS_OK) {
                fail(attempt, status, status == STATUS_REFUSED ? &refusal : NULL, "%s: %s",
                     steps[i].failure, status_text(status));
            }
            return;
        }
    }
    fail(attempt, STATUS_MALFORMED, NULL, "message %d out of order", (int)message->kind);
}

bool registration_attempt_try_other_ek(struct registration_attempt *attempt,
                                       struct refusal *refusal)
{
    struct client *client = attempt->config.client;
    struct host *host = attempt->config.host;
    char address[ADDRESS_TEXT_SIZE], name[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    if (refusal->code != REFUSAL_EK_NOT_IN_MANIFEST || !attempt->attester ||
        attempt->step != REGISTRATION_SAID_HELLO || host_identity(host)->ek_count == 1) {
        return false;
    }
    if (!host_ek_next(host)) {
        /* People are to read of the key that --show-identity prints. */
        hex_encode(bytes_view(&host_ek(host)->name), name);
        *refusal = refusal_make(REFUSAL_EK_NOT_IN_MANIFEST,
                                "no %s has the endorsement key %s, or another of this TPM",
                                attempt->config.role == ATTESTER_MEMBER ? "member" : "node", name);
        return false;
    }
    log_event(LOG_INFO, "trying-other-ek", "kind=%s", host_ek(host)->kind);
    (void)snprintf(address, sizeof address, "%s", client_address(client));
    registration_attempt_end(attempt);
    (void)client_redirect(client, address);
    return true;
}

void registration_attempt_drained(struct registration_attempt *attempt)
{
    if (attempt->step == REGISTRATION_ATTESTED) {
        evidence_progress(attempt,
                          evidence_outbox_drained(&attempt->outbox, attempt->config.client));
    }
}

void registration_attempt_end(struct registration_attempt *attempt)
{
    if (attempt->config.host) {
        host_forget(attempt->config.host, attempt);
    }
    attester_free(attempt->attester);
    evidence_outbox_clear(&attempt->outbox);
    trusted_key_free(&attempt->key);
    *attempt = (struct registration_attempt){0};
}
