/* Registration, from the Hello to the committed answer. See
 * lib/protocol/registration/registration.h for what is checked. */
#include "lib/crypto/entropy.h"
#include "lib/protocol/registration/volume_keys.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"
#include "tcd/keys/former_seeds.h"
#include "tcd/members/ek_ends.h"
#include "tcd/nodes/boot_record.h"
#include "tcd/nodes/node_session.h"
#include "tcd/nodes/staged_verdicts.h"

#include "lib/base/log.h"

#include <stdio.h>
#include <string.h>

/* Our own trouble, not the peer's: nothing was decided, it may come again. */
static void fail(struct node_session *session, const char *what, enum status status)
{
    /* Why it is not ready was said once; each who asks meanwhile is a refusal in the log. */
    if (status != STATUS_NOT_READY) {
        log_event(LOG_ERROR, "registration-failed", "peer=%s step=%s reason=\"%s\"",
                  node_session_address(session), what, status_text(status));
    }
    session->refusal = refusal_make(REFUSAL_NOT_READY, "%s: %s", what, status_text(status));
    node_session_refuse(session, &session->refusal);
}

static void refuse_or_fail(struct node_session *session, const char *what)
{
    if (session->task->status == STATUS_REFUSED) {
        node_session_refuse(session, &session->task->refusal);
    } else {
        fail(session, what, session->task->status);
    }
}

/* --- message 1: RegisterHello --- */

static void work_hello(void *argument)
{
    struct node_session *session = argument;

    session->task->status =
        verifier_hello(session->task->verifier, bytes_view(&session->task->input),
                       &session->task->leaf, &session->task->refusal);
}

/* One quote is waited for by many, and each credential costs a key exchange. */
static void work_challenge(void *argument)
{
    struct node_session *session = argument;
    struct node_task *task = session->task;
    OWN(bytes) struct bytes message = {0};

    task->status = verifier_challenge(task->verifier, &task->evidence, &message);
    if (task->status == STATUS_OK) {
        task->status = node_message_pack(TCCP__NODE_MESSAGE_KIND__REGISTER_CHALLENGE,
                                         bytes_view(&message), &task->challenge);
    }
}

static void done_challenge(struct node_session *session)
{
    struct node_task *task = session->task;

    if (task->status != STATUS_OK) {
        fail(session, "challenge", task->status);
        return;
    }
    session->state = NODE_SESSION_CHALLENGED;
    /* Its TPM is in the manifest: it may send logs now. */
    connection_set_frame_size_max(session->connection, NODE_FRAME_SIZE_MAX);
    if (verifier_owes_bundle(task->verifier)) {
        node_session_send_frame(session, bytes_view(&task->in_force->bundle_frame));
    }
    node_session_send_frame(session, bytes_view(&task->challenge));
    bytes_free(&task->challenge);
    quote_release(TAKE(task->quote));
}

static void quoted(void *argument, enum status status, const struct coordinator_evidence *evidence,
                   struct quote *quote)
{
    struct node_session *session = argument;

    if (!node_session_job_ended(session)) {
        return;
    }
    if (status != STATUS_OK) {
        fail(session, "challenge", status);
        return;
    }
    session->task->evidence = *evidence;
    session->task->quote = quote_hold(quote);
    node_session_work(session, work_challenge, done_challenge);
}

/* A member of an older release would halt at the first command that it does not know: before it is
 * one, it can be told. */
static enum status check_level(struct node_session *session)
{
    uint32_t level = registry_level(node_server_registry(session->server));
    struct verifier_sight sight = verifier_sight(session->task->verifier);

    return sight.role == ATTESTER_NODE || sight.command_level >= level
               ? STATUS_OK
               : refuse(&session->refusal, REFUSAL_VERSION,
                        "member %s knows command level %u, the coordinator is at %u: install the "
                        "release there that the other members run",
                        sight.name, sight.command_level, level);
}

static void done_hello(struct node_session *session)
{
    struct node_task *task = session->task;
    const struct bundle *bundle = task->in_force->bundle;
    struct scope scope = bundle_scope(bundle);
    enum status status;

    if (task->status != STATUS_OK) {
        refuse_or_fail(session, "hello");
        return;
    }
    if (check_level(session) != STATUS_OK) {
        node_session_refuse(session, &session->refusal);
        return;
    }
    if (!registration_place_name(&session->server->registration_places, &session->place,
                                 verifier_sight(task->verifier).name,
                                 node_session_address(session))) {
        session->refusal = refusal_make(REFUSAL_RATE, "this host registers too often at once");
        node_session_refuse(session, &session->refusal);
        return;
    }
    status = node_task_use_references(session, verifier_policy(task->verifier));
    if (status == STATUS_EXPIRED) {
        session->refusal = node_policy_ended(verifier_policy(task->verifier));
        node_session_refuse(session, &session->refusal);
        return;
    }
    if (status != STATUS_OK) {
        fail(session, "reference sets", status);
        return;
    }
    verifier_use_references(task->verifier, &task->references);
    session->has_job = true;
    status = quoter_request(session->server->config.quoter, &scope,
                            &bundle->manifest->member_policy->pcrs, &task->leaf, quoted, session);
    if (status != STATUS_OK) {
        session->has_job = false;
        fail(session, "quote", status);
    }
}

void node_registration_hello(struct node_session *session, struct bytes *payload)
{
    const struct node_server *server = session->server;
    struct in_force *in_force = consensus_in_force(server->config.consensus);
    struct verifier_config config;
    enum status status;
    size_t cursor = 0;

    if (!in_force || !in_force->bundle->endorsed) {
        fail(session, "no endorsed perimeter is in force", STATUS_NOT_READY);
        return;
    }
    /* The first raft id is the founder's: nobody joins before that is committed. */
    if (!registry_member_next(node_server_registry(server), &cursor)) {
        fail(session, "the cluster is being founded", STATUS_NOT_READY);
        return;
    }
    if (!registration_place_take(&session->server->registration_places, &session->place)) {
        session->refusal = refusal_make(REFUSAL_RATE, "too many register at once: come again");
        node_session_refuse(session, &session->refusal);
        return;
    }
    status = node_task_begin(session, in_force);
    if (status != STATUS_OK) {
        fail(session, "hello", status);
        return;
    }
    config = (struct verifier_config){
        .bundle = in_force->bundle,
        .bundle_digest = in_force->bundle_digest,
        .authorities = in_force->authorities,
        .channel = session->channel,
        .now_s = time_wall_s(),
    };
    entropy_fill(config.nonce, sizeof config.nonce);
    entropy_fill(config.credential_secret, sizeof config.credential_secret);
    entropy_fill(config.credential_entropy, sizeof config.credential_entropy);
    status = verifier_new(&config, &session->task->verifier);
    secret_wipe(&config, sizeof config);
    if (status != STATUS_OK) {
        fail(session, "hello", status);
        return;
    }
    session->task->input = TAKE(*payload);
    node_session_work(session, work_hello, done_hello);
}

/* --- message 3: RegisterEvidence --- */

static void work_evidence(void *argument)
{
    struct node_session *session = argument;

    session->task->status =
        verifier_evidence(session->task->verifier, bytes_view(&session->task->input),
                          &session->task->facts, &session->task->refusal);
    node_tap_registration(session);
    verifier_drop_evidence(session->task->verifier);
    session->task->evidence_digest = sha256(bytes_view(&session->task->input));
}

static enum status volume_key_add(const struct authority *authority, const struct tpm_name *ek_name,
                                  struct volume_keys *keys)
{
    const struct digest ek = sha256(tpm_name_view(ek_name));
    OWN(secret) struct secret key = {0};

    TRY(authority_volume_key(authority, IMAGE_NODE, &ek, &key));
    return volume_keys_add(keys, &ek, secret_view(&key));
}

static enum status volume_keys_of_epoch(const struct node_session *session,
                                        const struct authority *authority, struct writer *sealed)
{
    const struct registration_facts *facts = &session->task->facts;
    const struct manifest_node *node = manifest_node_by_ek(
        session->task->in_force->bundle->manifest, tpm_name_view(&facts->ek_name));
    OWN(volume_keys) struct volume_keys keys = {0};
    OWN(secret) struct secret entropy = {0};

    TRY(volume_key_add(authority, &node->ek_name, &keys));
    if (node->replaces.size > 0) {
        TRY(volume_key_add(authority, &node->replaces, &keys));
    }
    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    return volume_keys_seal(&keys, authority_scope(authority), facts->trusted_key.kem, entropy.data,
                            sealed);
}

/* Root on an ordinary boot of the same machine must never get these keys: it could write a hostile
 * file system for the closed boot. The node's image decides which epochs it accepts. */
static enum status volume_keys_release(const struct node_session *session, struct bytes *ret_sealed)
{
    const struct authority *authority = session->server->config.keyring->authority;
    const struct perimeter *perimeter = registry_perimeter(node_server_registry(session->server));
    const struct view former_seeds = bytes_view(&perimeter->former_seeds);
    OWN(writer) struct writer sealed = writer_new(REGISTRATION_MESSAGE_SIZE_MAX);
    struct reader reader = reader_of(former_seeds);

    if (!(appraisal_traits(&session->task->facts.appraisal,
                           &session->task->in_force->bundle->root.id) &
          1U << TRAIT_HOST_PROFILE)) {
        return STATUS_OK;
    }
    TRY(volume_keys_of_epoch(session, authority, &sealed));
    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        OWN(authority) struct authority *former = NULL;

        TRY(former_seeds_open(former_seeds, authority, seed.epoch, &former));
        TRY(volume_keys_of_epoch(session, former, &sealed));
    }
    return writer_take(&sealed, ret_sealed);
}

/* Message 4: what was committed, for the keys that it was committed for. */
static enum status accept(struct node_session *session, uint64_t id)
{
    const struct registration_facts *facts = &session->task->facts;
    const struct node_server *server = session->server;
    bool is_member = facts->role == ATTESTER_MEMBER;
    OWN(admission)
    struct admission admission = {
        .registration_id = id,
        .lease_ms = (uint64_t)session->task->in_force->bundle->manifest->lease_s * 1000,
    };
    OWN(bytes) struct bytes message = {0};

    /* The host was appraised under these documents, so it gets nothing from another seed. */
    if (!authority_is_endorsed_by(server->config.keyring->authority,
                                  session->task->in_force->bundle)) {
        return STATUS_NOT_READY;
    }
    TRY(credentials_issue(server->config.keyring->authority,
                          session->task->in_force->bundle->endorsement.not_after_s,
                          is_member ? ROLE_MEMBER : ROLE_NODE, facts->name, facts->trusted_key.sign,
                          facts->trusted_key.kem, id, time_wall_s(), &admission.certificate));
    TRY(bytes_copy(bytes_view(&server->config.keyring->credentials->ca_certificate),
                   &admission.ca_certificate));
    if (is_member) {
        uint8_t entropy[HPKE_ENTROPY_SIZE];
        OWN(bytes) struct bytes aad = {0};
        enum status status;

        admission.raft_id = id;
        TRY(seed_aad(authority_scope(server->config.keyring->authority), facts->name, id,
                     facts->trusted_key, &aad));
        entropy_fill(entropy, sizeof entropy);
        status = authority_seal_seed_for(server->config.keyring->authority, facts->trusted_key.kem,
                                         bytes_view(&aad), VIEW_OF_ARRAY(entropy),
                                         &admission.sealed_seed);
        secret_wipe(entropy, sizeof entropy);
        TRY(status);
    } else {
        TRY(volume_keys_release(session, &admission.sealed_volume_keys));
    }
    TRY(verifier_accept(session->task->verifier, &admission, &message));
    node_session_send(session, TCCP__NODE_MESSAGE_KIND__REGISTER_ACCEPTED, bytes_view(&message));
    return STATUS_OK;
}

static void committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct node_session *session = argument;
    uint64_t id = outcome ? outcome->id : 0;

    if (outcome && outcome->verdict != REFUSAL_NONE) {
        status = refuse(&session->task->refusal, outcome->verdict, "%s",
                        outcome->detail ? outcome->detail : "");
    }
    session->task->status = status;
    if (!node_session_job_ended(session)) {
        return;
    }
    if (status == STATUS_NOT_LEADER) {
        node_session_redirect(session);
        return;
    }
    if (status != STATUS_OK) {
        refuse_or_fail(session, "commit");
        return;
    }
    status = accept(session, id);
    if (status != STATUS_OK) {
        fail(session, "accept", status);
        return;
    }
    log_event(LOG_NOTICE, "registered", "role=%s name=%s id=%llu peer=%s",
              session->task->facts.role == ATTESTER_MEMBER ? "member" : "node",
              session->task->facts.name, (unsigned long long)id, node_session_address(session));
    if (session->task->facts.role == ATTESTER_NODE) {
        node_session_bind(session, id);
        session->quoted = session->task->facts.appraisal.pcrs;
        node_renewal_live(session);
    } else {
        /* A member needs the connection for this answer only. */
        session->state = NODE_SESSION_ENDING;
        connection_close(session->connection);
    }
}

/* What the verdict rests on: if any of it moves before the commit, the commit refuses it. */
static struct rests rests_of(const struct node_session *session)
{
    const struct bundle *bundle = session->task->in_force->bundle;

    return (struct rests){
        .manifest_version = bundle->manifest->version,
        .succession = bundle->root.succession,
        .epoch = bundle->manifest->epoch,
        .policy = session->task->facts.policy->digest,
    };
}

static struct command node_registered(const struct node_session *session)
{
    const struct registration_facts *facts = &session->task->facts;
    const struct boot_state *boot = &facts->appraisal.boot;
    const uint32_t level = registry_level(node_server_registry(session->server));
    struct command command = {.kind = COMMAND_NODE_REGISTERED, .rests = rests_of(session)};

    (void)snprintf(command.node_registered.node.text, sizeof command.node_registered.node.text,
                   "%s", facts->name);
    command.node_registered.ek_name = facts->ek_name;
    command.node_registered.ak_name = facts->ak_name;
    command.node_registered.tk_sign = facts->trusted_key.sign;
    command.node_registered.tk_kem = facts->trusted_key.kem;
    memcpy(command.node_registered.nonce.bytes, facts->nonce, NONCE_SIZE);
    command.node_registered.boot = counters_of_boot(boot);
    command.node_registered.firmware_version = boot->firmware;
    command.node_registered.progress = progress_of_boot(boot);
    command.node_registered.evidence = session->task->evidence_digest;
    if (level >= EK_ENDS_LEVEL) {
        command.node_registered.ek_not_after_s = facts->ek_not_after_s;
    }
    if (level >= LEVEL_HEALTH) {
        command.node_registered.traits =
            appraisal_traits(&facts->appraisal, &session->task->in_force->bundle->root.id) |
            (uint32_t)facts->has_tpm_chip << TRAIT_HARDWARE_TPM;
    }
    if (level < LEVEL_HOST_PROFILE) {
        command.node_registered.traits &= ~(1U << TRAIT_HOST_PROFILE); /* A renewal adds it. */
    }
    command.node_registered.tenancy = tenancy_of_quote(&facts->appraisal.pcrs, level);
    command.node_registered.capabilities = facts->capabilities & capabilities_at_level(level);
    return command;
}

static struct command member_joined(const struct node_session *session)
{
    const struct registration_facts *facts = &session->task->facts;
    struct scope scope = bundle_scope(session->task->in_force->bundle);
    struct command command = {.kind = COMMAND_MEMBER_JOINED, .rests = rests_of(session)};

    (void)snprintf(command.member_joined.name.text, sizeof command.member_joined.name.text, "%s",
                   facts->name);
    command.member_joined.ek_name = facts->ek_name;
    command.member_joined.ak_name = facts->ak_name;
    command.member_joined.key = key_pair_digest(&scope, facts->trusted_key);
    memcpy(command.member_joined.nonce.bytes, facts->nonce, NONCE_SIZE);
    command.member_joined.boot = counters_of_boot(&facts->appraisal.boot);
    return command;
}

static void done_evidence(struct node_session *session)
{
    const struct verifier_sight sight = verifier_sight(session->task->verifier);
    struct command command;

    if (sight.is_proven && sight.role == ATTESTER_NODE &&
        (session->task->status == STATUS_OK || session->task->status == STATUS_REFUSED)) {
        staged_verdicts_note(session->server->config.staged_verdicts, sight.name,
                             &session->task->references, true, time_wall_s());
    }
    node_tap_end(session);
    if (session->task->status != STATUS_OK) {
        refuse_or_fail(session, "evidence");
        return;
    }
    command = session->task->facts.role == ATTESTER_MEMBER ? member_joined(session)
                                                           : node_registered(session);
    session->has_job = true;
    consensus_propose(session->server->config.consensus, &command, committed, session);
}

void node_registration_evidence(struct node_session *session, struct bytes *payload)
{
    bytes_free(&session->task->input);
    session->task->input = TAKE(*payload);
    node_tap_begin(session, true);
    node_session_work(session, work_evidence, done_evidence);
}
