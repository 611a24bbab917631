/*
 * How the first member of a cluster comes to be (docs/internals/protocol.md, section 2): it makes
 * the seed in locked memory, seals it to its TPM, and quotes the seed's public keys for the ETE;
 * when the ETE has endorsed them it starts the cluster. On the local socket only. Both steps can be
 * repeated: the first yields a request for the same seed, the second says that the cluster runs.
 *
 * Anybody can seal a seed of their own to this TPM and the approved PCRs. So the TPM quotes a
 * seed's keys only if this process has just made the seed, or if the key holders have endorsed it
 * before. The founding request is stored beside the seed, and a repeated first step gets that copy.
 */
#include "tcd/server/bootstrap.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_call.h"
#include "tcd/keys/custody.h"
#include "tcd/members/ek_ends.h"
#include "tcd/server/api_server.h"
#include "tcd/server/closed_member.h"
#include "tcd/server/joining.h"
#include "tcd/server/lifecycle.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FIRST_RAFT_ID = 1 };

/* A seed that is being made: the TPM seals it and quotes its keys. */
struct founding {
    struct admin_call *call;
    struct tcd *tcd;
    struct scope scope;
    struct authority *authority;
    struct refusal refusal; /* of this boot */
};

static void founding_free(void *argument)
{
    struct founding *founding = argument;

    authority_free(founding->authority);
    free(founding);
}
DEFINE_OWN_POINTER(founding, founding_free)

enum status bootstrap_make_seed(const struct scope *scope, struct authority **ret_authority)
{
    uint8_t entropy[CLUSTER_SEED_SIZE];
    enum status status;

    entropy_fill(entropy, sizeof entropy);
    status = authority_create(scope, VIEW_OF_ARRAY(entropy), ret_authority);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

static void request_path(const struct tcd *tcd, char ret_path[PATH_MAX])
{
    (void)snprintf(ret_path, PATH_MAX, "%s/seed-%" PRIu64 ".request", tcd->config.state_directory,
                   bundle_scope(tcd->founding->bundle).epoch);
}

static enum status seal(void *argument, struct tpm *tpm)
{
    struct founding *founding = argument;
    const struct tcd *tcd = founding->tcd;
    char path[PATH_MAX];

    /* A seed is quoted only once, so one that is made in another boot could never be endorsed. */
    TRY(custody_check_boot(tcd->founding->bundle->manifest, tpm, &founding->refusal));
    if (tcd->drive) {
        return closed_founding_begin(founding->tcd, founding->authority, tpm);
    }
    request_path(tcd, path);
    if (unlink(path) != 0 && errno != ENOENT) {
        return STATUS_IO;
    }
    return custody_keep(&tcd->custody, founding->authority, tcd->founding->bundle->manifest, tpm);
}

enum status bootstrap_pack_request(const struct tcd *tcd, const struct authority *authority,
                                   const struct host_evidence *evidence, struct view challenge,
                                   struct bytes *ret_request)
{
    const struct scope *scope = authority_scope(authority);
    const struct in_force *in_force = consensus_documents(&tcd->consensus);
    const struct tpm_ek *ek = ek_ends_own_key(
        tcd->host, tcd->config.member, (in_force ? in_force : tcd->founding)->bundle->manifest);
    struct evidence_view view = host_evidence_view(evidence);
    Tccp__EndorsementRequest request = TCCP__ENDORSEMENT_REQUEST__INIT;
    Tccp__Evidence message;

    if (ek) {
        view.ek_certificate = bytes_view(&ek->certificate);
        view.ek_issuers = bytes_view(&ek->issuers);
        view.ek_public = bytes_view(&ek->public_area);
    }
    message = evidence_view_to_message(&view);
    request.format = tcd->drive && challenge.size == 0 ? ENDORSEMENT_REQUEST_CLOSED_FOUNDING
                                                       : endorsement_request_format(challenge);
    request.perimeter_id = protobuf_data(digest_view(&scope->perimeter_id));
    request.epoch = scope->epoch;
    request.tc_sign = protobuf_data(authority_tc_sign_public(authority));
    request.tc_kem = protobuf_data(authority_tc_kem_point(authority));
    request.member = protobuf_string(tcd->config.member);
    request.evidence = &message;
    request.challenge = protobuf_data(challenge);
    return protobuf_pack(&request.base, ENDORSEMENT_REQUEST_SIZE_MAX, ret_request);
}

/* The documents come from the log, and never from the operator's bundle. The request owns the
 * bytes that it gains. */
static enum status renewal_sign(const struct tcd *tcd, Tccp__EndorsementRequest *request)
{
    const struct bundle *applied = tcd->consensus.kept->bundle;
    OWN(bytes) struct bytes input = {0};
    struct bytes digest, signature;

    TRY(bytes_copy(digest_view(&applied->manifest->digest), &digest));
    request->manifest_digest = protobuf_data(bytes_view(&digest));
    request->manifest_version = applied->manifest->version;
    request->succession = applied->root.succession;
    request->retired_before = tcd->drive ? tcd->drive->retired_before : 0;
    TRY(seed_signature_input(authority_scope(tcd->keyring.authority), request, &input));
    TRY(authority_sign(tcd->keyring.authority, bytes_view(&input), &signature));
    request->seed_signature = protobuf_data(bytes_view(&signature));
    return STATUS_OK;
}

/* An earlier client gets no new field, because it would not overwrite a file that has one. */
static enum status request_extend(const struct admin_call *call, Tccp__EndorsementRequest *request)
{
    const Tccp__AdminRequest *asked = call->request;

    if (asked->kind_case == TCCP__ADMIN_REQUEST__KIND_BOOTSTRAP_BEGIN) {
        request->can_unlock = asked->bootstrap_begin->can_unlock;
    }
    /* Only a quote that the TPM has just made is signed, and never a stored one. */
    if (asked->kind_case == TCCP__ADMIN_REQUEST__KIND_ENDORSEMENT_ASK &&
        asked->endorsement_ask->can_unlock) {
        TRY(renewal_sign(tcd_of_call(call), request));
        request->can_unlock = true;
    }
    return STATUS_OK;
}

void bootstrap_answer(struct admin_call *call, enum status status, struct view request)
{
    ProtobufCMessage *message = status == STATUS_OK
                                    ? protobuf_unpack(&tccp__endorsement_request__descriptor,
                                                      request, ENDORSEMENT_REQUEST_SIZE_MAX)
                                    : NULL;

    if (!message) {
        admin_fail(call, status == STATUS_OK ? STATUS_MALFORMED : status);
        return;
    }
    status = request_extend(call, (Tccp__EndorsementRequest *)message);
    if (status == STATUS_OK) {
        admin_answer(call, message);
    } else {
        admin_fail(call, status);
    }
    protobuf_c_message_free_unpacked(message, NULL);
}

static void answer_stored_request(struct admin_call *call)
{
    OWN(bytes) struct bytes request = {0};
    char path[PATH_MAX];
    enum status status;

    request_path(tcd_of_call(call), path);
    status = tcd_of_call(call)->drive ? closed_request_read(tcd_of_call(call), &request)
                                      : file_read(path, ENDORSEMENT_REQUEST_SIZE_MAX, &request);
    if (status == STATUS_NOT_FOUND) {
        admin_refuse_with(
            call, REFUSAL_WRONG_STATE,
            "a seed from the disk is not quoted: have its first request endorsed. Only "
            "if no key holder has signed one for this epoch, empty this member's state "
            "directory, restart tcd and bootstrap again");
        return;
    }
    bootstrap_answer(call, status, bytes_view(&request));
}

struct digest bootstrap_qualifying(const struct authority *authority,
                                   const struct manifest_member *member, struct view challenge)
{
    return endorsement_request_qualifying(authority_scope(authority),
                                          authority_tc_sign_public(authority),
                                          authority_tc_kem_point(authority), member, challenge);
}

/* The manifest's entry for this member, if it is for this TPM. */
static const struct manifest_member *own_entry(const struct tcd *tcd,
                                               const struct manifest *manifest)
{
    const struct manifest_member *member = manifest_member_by_name(manifest, tcd->config.member);
    const struct tpm_identity *identity = host_identity(tcd->host);

    return member && tpm_identity_ek(identity, tpm_name_view(&member->ek_name)) &&
                   view_equal(tpm_name_view(&member->ak_name), bytes_view(&identity->ak_name))
               ? member
               : NULL;
}

/* The request is durable before anybody sees it: a key holder's ledger allows no second seed. */
static void done(void *argument, struct host_report *report)
{
    struct founding *founding = argument;
    struct tcd *tcd = founding->tcd;
    OWN(bytes) struct bytes request = {0};
    char path[PATH_MAX];
    enum status status;

    tcd->is_sealing = false;
    if (report->status == STATUS_REFUSED && founding->refusal.code != REFUSAL_NONE) {
        admin_refuse(founding->call, &founding->refusal);
        return;
    }
    if (report->status != STATUS_OK) {
        admin_fail(founding->call, report->status);
        return;
    }
    ASSERT(!tcd->keyring.authority); /* One founding at a time. */
    tcd->keyring.authority = TAKE(founding->authority);
    if (tcd->phase != PHASE_STOPPING) {
        tcd->phase = PHASE_AWAITING_ENDORSEMENT;
    }
    log_event(LOG_NOTICE, "seed-made", "epoch=%llu", (unsigned long long)founding->scope.epoch);
    request_path(tcd, path);
    status = bootstrap_pack_request(tcd, tcd->keyring.authority, &report->evidence,
                                    (struct view){0}, &request);
    if (status == STATUS_OK) {
        status = tcd->drive ? closed_request_write(tcd, bytes_view(&request))
                            : file_replace(path, bytes_view(&request));
    }
    bootstrap_answer(founding->call, status, bytes_view(&request));
}

static enum status found(struct admin_call *call, const struct manifest_member *member)
{
    struct tcd *tcd = tcd_of_call(call);
    const struct pcr_policy *policy = &tcd->founding->bundle->manifest->member_policy->pcrs;
    OWN(founding) struct founding *founding = calloc(1, sizeof *founding);
    struct host_task task;

    if (!founding) {
        return STATUS_NO_MEMORY;
    }
    *founding =
        (struct founding){.call = call, .tcd = tcd, .scope = bundle_scope(tcd->founding->bundle)};
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see that OWN frees it. */
    TRY(bootstrap_make_seed(&founding->scope, &founding->authority));
    task = (struct host_task){
        .work = {.run = seal, .free = founding_free, .argument = founding},
        .qualifying = bootstrap_qualifying(founding->authority, member, (struct view){0}),
        .demand = appraisal_demand(policy, NULL),
        .deadline_ms = time_boot_ms() + CUSTODY_TIMEOUT_MS,
    };
    if (tcd->drive) {
        task.qualifying = closed_founding_qualifying(&task.qualifying, &tcd->founding->bundle->root,
                                                     tcd->founding->bundle->manifest);
    }
    TRY(host_submit(tcd->host, &task, done, founding));
    (void)TAKE(founding); /* The host's. */
    tcd->is_sealing = true;
    return STATUS_OK;
}

void admin_bootstrap_begin(struct admin_call *call)
{
    struct tcd *tcd = tcd_of_call(call);
    const struct manifest_member *member = own_entry(tcd, tcd->founding->bundle->manifest);
    bool is_member = tcd->phase == PHASE_RUNNING || tcd->phase == PHASE_JOINING_AGAIN ||
                     tcd->phase == PHASE_ENDORSEMENT_EXPIRED;
    enum status status;

    if (is_member || tcd->phase == PHASE_STOPPING || tcd->is_sealing) {
        admin_refuse_with(call, is_member ? REFUSAL_ALREADY_EXISTS : REFUSAL_RATE,
                          is_member ? "this member belongs to a cluster already"
                                    : "it is being done");
        return;
    }
    if (!member) {
        admin_refuse_with(call, REFUSAL_EK_NOT_IN_MANIFEST,
                          "the manifest does not name this member with this TPM");
        return;
    }
    if (tcd->keyring.authority) {
        answer_stored_request(call);
        return;
    }
    if (tcd->drive && !member_drive_is_blank(tcd->drive)) {
        admin_refuse_with(
            call, REFUSAL_WRONG_STATE,
            "this host's volume is in use, and a new seed would not open it: if its data "
            "is no longer needed, run `tccpctl host wipe` first");
        return;
    }
    joining_stop(tcd);
    status = found(call, member);
    if (status != STATUS_OK) {
        admin_fail(call, status);
    }
}

/* It may be asked for again, where the answer was lost. */
static bool is_founding_endorsement(const struct tcd *tcd, const Tccp__SignedDocument *endorsement)
{
    OWN(bytes) struct bytes bytes = {0};

    return endorsement && protobuf_pack(&endorsement->base, BUNDLE_SIZE_MAX, &bytes) == STATUS_OK &&
           view_equal(bytes_view(&bytes), bytes_view(&tcd->founding_parts.endorsement));
}

void admin_bootstrap_complete(struct admin_call *call)
{
    struct tcd *tcd = tcd_of_call(call);
    const Tccp__SignedDocument *endorsement = call->request->bootstrap_complete->endorsement;
    OWN(in_force) struct in_force *in_force = NULL;
    Tccp__Done answer = TCCP__DONE__INIT;
    struct refusal refusal = {0};
    enum status status;

    if (tcd->phase == PHASE_RUNNING && !is_founding_endorsement(tcd, endorsement)) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "this member belongs to a cluster already: `tccpctl perimeter apply "
                          "--endorsement FILE` brings another endorsement into force");
        return;
    }
    if (tcd->phase == PHASE_ENDORSEMENT_EXPIRED) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "this member belongs to a cluster already: its next endorsement comes in "
                          "its bundle; `tccpctl cluster status` lists the steps");
        return;
    }
    if (tcd->phase != PHASE_RUNNING) {
        if (tcd->phase != PHASE_AWAITING_ENDORSEMENT || !endorsement) {
            admin_refuse_with(
                call, REFUSAL_WRONG_STATE,
                "no seed awaits an endorsement: begin with `tccpctl cluster bootstrap`");
            return;
        }
        status = lifecycle_with_endorsement(tcd, endorsement, &in_force, &refusal);
        if (status == STATUS_OK && tcd->drive) {
            status = closed_founding_complete(tcd, in_force, &refusal);
        }
        if (status == STATUS_OK) {
            status = lifecycle_run(tcd, in_force, FIRST_RAFT_ID, true, &refusal);
        }
        if (status != STATUS_OK) {
            admin_refuse_or_fail(call, status, &refusal);
            return;
        }
    }
    answer.name = protobuf_string(tcd->config.member);
    admin_answer(call, &answer.base);
}

/* --- a coordinator that runs --- */

static void shown(void *argument, enum status status, struct host_evidence *evidence)
{
    struct admin_call *call = argument;
    OWN(bytes) struct bytes request = {0};

    if (status != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_NOT_READY,
                          "this member's TPM made no quote: ask another one");
        return;
    }
    log_event(LOG_NOTICE, "endorsement-asked", "peer=%s epoch=%llu", call->session->address,
              (unsigned long long)authority_scope(tcd_of_call(call)->keyring.authority)->epoch);
    status =
        bootstrap_pack_request(tcd_of_call(call), tcd_of_call(call)->keyring.authority, evidence,
                               protobuf_view(call->request->endorsement_ask->challenge), &request);
    bootstrap_answer(call, status, bytes_view(&request));
}

/* Later, of any member that has the seed: a request for the next endorsement of the same seed,
 * quoting what the member has booted now. */
void admin_endorsement_ask(struct admin_call *call)
{
    const struct tcd *tcd = tcd_of_call(call);
    const struct in_force *in_force = consensus_documents(&tcd->consensus);
    const struct view challenge = protobuf_view(call->request->endorsement_ask->challenge);
    const struct manifest_member *member;
    struct evidence_demand demand;
    struct digest qualifying;
    enum status status;

    if (challenge.size != 0 && challenge.size != ENDORSEMENT_CHALLENGE_SIZE) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "the challenge has the wrong size");
        return;
    }
    /* To the key holders, a request without one proves that the seed was made in a closed boot. */
    if (challenge.size == 0 && tcd->drive) {
        admin_refuse_with(
            call, REFUSAL_MALFORMED,
            "a closed member quotes its seed only with a challenge: see `tccpctl help "
            "ete challenge`");
        return;
    }
    if (tcd->phase == PHASE_JOINING_AGAIN) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "this member cannot use its seed or its state: ask another one; `tccpctl "
                          "cluster status` here says why");
        return;
    }
    /* In these two phases the seed is known to be the endorsed one. */
    if (tcd->phase != PHASE_RUNNING && tcd->phase != PHASE_ENDORSEMENT_EXPIRED) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "this member runs in no coordinator: ask another one; `tccpctl cluster "
                          "status` here says what it needs");
        return;
    }
    member = own_entry(tcd, in_force->bundle->manifest);
    if (!member) {
        admin_refuse_with(
            call, REFUSAL_EK_NOT_IN_MANIFEST,
            "the manifest in force does not name this member with this TPM: ask another "
            "one");
        return;
    }
    demand = appraisal_demand(&in_force->bundle->manifest->member_policy->pcrs, NULL);
    qualifying = bootstrap_qualifying(tcd->keyring.authority, member, challenge);
    status = quoter_show(tcd->quoter, &qualifying, &demand, shown, call);
    if (status == STATUS_BUSY) {
        admin_refuse_with(call, REFUSAL_RATE, "its TPM is quoting for somebody else");
    } else if (status != STATUS_OK) {
        admin_refuse_with(call, REFUSAL_NOT_READY,
                          "this member's TPM is in trouble: ask another one");
    }
}
