/*
 * How the first member of a cluster comes to be (docs/PROTOCOL.md, section 2): it makes the seed in
 * locked memory, seals it to its TPM, and quotes the seed's public keys for the ETE; when the ETE
 * has endorsed them it starts the cluster. On the local socket only. Both steps can be repeated:
 * the first yields a request for the same seed, the second says that the cluster runs.
 */
#include "lib/attest/evidence_message.h"
#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "lib/net/timer.h"
#include "lib/perimeter/endorsement_request.h"
#include "tcd/admin/admin_call.h"
#include "tcd/joining.h"
#include "tcd/keys/custody.h"
#include "tcd/lifecycle.h"
#include "tcd/members/ek_ends.h"

#include <stdlib.h>

enum { FIRST_RAFT_ID = 1, REQUEST_FORMAT = 1 };

/* A seed that is being made: the TPM seals it and quotes its keys. */
struct founding {
    struct admin_call *call;
    struct tcd *tcd;
    struct scope scope;
    struct authority *authority; /* NULL: it was made before */
};

static void answer_refusal(struct admin_call *call, enum refusal_code code, const char *detail)
{
    struct refusal refusal = {0};

    refusal = refusal_make(code, "%s", detail);
    admin_refuse(call, &refusal);
}

static void founding_free(void *argument)
{
    struct founding *founding = argument;

    if (founding->authority) {
        authority_free(founding->authority);
    }
    free(founding);
}
DEFINE_OWN_POINTER(founding, founding_free)

static enum status make_seed(struct founding *founding)
{
    uint8_t entropy[CLUSTER_SEED_SIZE];
    enum status status;

    entropy_fill(entropy, sizeof entropy);
    status = authority_create(&founding->scope, VIEW_OF_ARRAY(entropy), &founding->authority);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

static enum status seal(void *argument, struct tpm *tpm)
{
    const struct founding *founding = argument;
    const struct tcd *tcd = founding->tcd;

    return founding->authority
               ? custody_keep(tcd, founding->authority, tcd->founding->bundle->manifest, tpm)
               : STATUS_OK;
}

/* The seed's public keys, with the quote over them. */
static void answer_request(struct admin_call *call, const struct host_evidence *evidence)
{
    const struct tcd *tcd = call->session->tcd;
    const struct scope *scope = authority_scope(tcd->authority);
    const struct in_force *in_force = machine_in_force(tcd->machine);
    const struct tpm_ek *ek =
        ek_ends_own_key(tcd, (in_force ? in_force : tcd->founding)->bundle->manifest);
    struct evidence_view view = host_evidence_view(evidence);
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__EndorsementRequest request = TCCP__ENDORSEMENT_REQUEST__INIT;
    Tccp__Evidence message;

    if (ek) {
        view.ek_certificate = bytes_view(&ek->certificate);
        view.ek_issuers = bytes_view(&ek->issuers);
        view.ek_public = bytes_view(&ek->public_area);
    }
    message = evidence_view_to_message(&view);
    request.format = REQUEST_FORMAT;
    request.perimeter_id = protobuf_data(digest_view(&scope->perimeter_id));
    request.epoch = scope->epoch;
    request.tc_sign = protobuf_data(authority_tc_sign_public(tcd->authority));
    request.tc_kem = protobuf_data(authority_tc_kem_point(tcd->authority));
    request.member = protobuf_string(tcd->config.member);
    request.evidence = &message;
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_ENDORSEMENT_REQUEST;
    response.endorsement_request = &request;
    admin_answer(call, &response);
}

static struct digest request_qualifying(const struct authority *authority,
                                        const struct manifest_member *member)
{
    return endorsement_request_qualifying(authority_scope(authority),
                                          authority_tc_sign_public(authority),
                                          authority_tc_kem_point(authority), member);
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

static void done(void *argument, struct host_report *report)
{
    struct founding *founding = argument;
    struct tcd *tcd = founding->tcd;

    tcd->is_sealing = false;
    if (report->status != STATUS_OK) {
        admin_fail(founding->call, report->status);
        return;
    }
    if (founding->authority) {
        ASSERT(!tcd->authority); /* One founding at a time. */
        tcd->authority = TAKE(founding->authority);
        if (tcd->phase != PHASE_STOPPING) {
            tcd->phase = PHASE_AWAITING_ENDORSEMENT;
        }
        log_event(LOG_NOTICE, "seed-made", "epoch=%llu", (unsigned long long)founding->scope.epoch);
    }
    answer_request(founding->call, &report->evidence);
}

static enum status found(struct admin_call *call, const struct manifest_member *member)
{
    struct tcd *tcd = call->session->tcd;
    const struct pcr_policy *policy = &tcd->founding->bundle->manifest->member_policy->pcrs;
    OWN(founding) struct founding *founding = calloc(1, sizeof *founding);
    const struct authority *authority = tcd->authority;
    struct host_task task;

    if (!founding) {
        return STATUS_NO_MEMORY;
    }
    *founding =
        (struct founding){.call = call, .tcd = tcd, .scope = bundle_scope(tcd->founding->bundle)};
    if (!authority) {
        TRY(make_seed(founding));
        authority = founding->authority;
    }
    task = (struct host_task){
        .work = {.run = seal, .free = founding_free, .argument = founding},
        .qualifying = request_qualifying(authority, member),
        .demand = appraisal_demand(policy, NULL),
        .deadline_ms = time_boot_ms() + CUSTODY_TIMEOUT_MS,
    };
    TRY(host_submit(tcd->host, &task, done, founding));
    (void)TAKE(founding); /* The host's. */
    tcd->is_sealing = true;
    return STATUS_OK;
}

void admin_bootstrap_begin(struct admin_call *call)
{
    struct tcd *tcd = call->session->tcd;
    const struct manifest_member *member = own_entry(tcd, tcd->founding->bundle->manifest);
    bool is_member = tcd->phase == PHASE_RUNNING || tcd->phase == PHASE_JOINING_AGAIN;
    enum status status;

    if (is_member || tcd->phase == PHASE_STOPPING || tcd->is_sealing) {
        answer_refusal(call, is_member ? REFUSAL_ALREADY_EXISTS : REFUSAL_RATE,
                       is_member ? "this member belongs to a cluster already" : "it is being done");
        return;
    }
    if (!member) {
        answer_refusal(call, REFUSAL_EK_NOT_IN_MANIFEST,
                       "the manifest does not name this member with this TPM");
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
           view_equal(bytes_view(&bytes), bytes_view(&tcd->founding_endorsement));
}

void admin_bootstrap_complete(struct admin_call *call)
{
    struct tcd *tcd = call->session->tcd;
    const Tccp__SignedDocument *endorsement = call->request->bootstrap_complete->endorsement;
    OWN(in_force) struct in_force *in_force = NULL;
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done answer = TCCP__DONE__INIT;
    struct refusal refusal = {0};
    enum status status;

    if (tcd->phase == PHASE_RUNNING && !is_founding_endorsement(tcd, endorsement)) {
        answer_refusal(call, REFUSAL_WRONG_STATE,
                       "this member belongs to a cluster already: `tccpctl perimeter apply "
                       "--endorsement FILE` brings another endorsement into force");
        return;
    }
    if (tcd->phase != PHASE_RUNNING) {
        if (tcd->phase != PHASE_AWAITING_ENDORSEMENT || !endorsement) {
            answer_refusal(call, REFUSAL_WRONG_STATE,
                           "no seed awaits an endorsement: begin with `tccpctl cluster bootstrap`");
            return;
        }
        status = lifecycle_with_endorsement(tcd, endorsement, &in_force, &refusal);
        if (status == STATUS_OK) {
            status = lifecycle_run(tcd, in_force, FIRST_RAFT_ID, true, &refusal);
        }
        if (status == STATUS_REFUSED) {
            admin_refuse(call, &refusal);
            return;
        }
        if (status != STATUS_OK) {
            admin_fail(call, status);
            return;
        }
    }
    answer.name = protobuf_string(tcd->config.member);
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
    response.done = &answer;
    admin_answer(call, &response);
}

/* --- a coordinator that runs --- */

static void shown(void *argument, enum status status, struct host_evidence *evidence)
{
    struct admin_call *call = argument;

    if (status != STATUS_OK) {
        answer_refusal(call, REFUSAL_NOT_READY, "this member's TPM made no quote: ask another one");
        return;
    }
    log_event(LOG_NOTICE, "endorsement-asked", "peer=%s epoch=%llu", call->session->address,
              (unsigned long long)authority_scope(call->session->tcd->authority)->epoch);
    answer_request(call, evidence);
}

/* Later, of any member that runs: a request for the next endorsement of the same seed, quoting what
 * the member has booted now. */
void admin_endorsement_ask(struct admin_call *call)
{
    const struct tcd *tcd = call->session->tcd;
    const struct in_force *in_force = machine_in_force(tcd->machine);
    const struct manifest_member *member;
    struct evidence_demand demand;
    struct digest qualifying;
    enum status status;

    if (tcd->phase != PHASE_RUNNING || !in_force) {
        answer_refusal(
            call, REFUSAL_WRONG_STATE,
            "this member runs in no coordinator: `tccpctl cluster bootstrap` founds one");
        return;
    }
    member = own_entry(tcd, in_force->bundle->manifest);
    if (!member) {
        answer_refusal(call, REFUSAL_EK_NOT_IN_MANIFEST,
                       "the manifest in force does not name this member with this TPM: ask another "
                       "one");
        return;
    }
    demand = appraisal_demand(&in_force->bundle->manifest->member_policy->pcrs, NULL);
    qualifying = request_qualifying(tcd->authority, member);
    status = quoter_show(tcd->quoter, &qualifying, &demand, shown, call);
    if (status == STATUS_BUSY) {
        answer_refusal(call, REFUSAL_RATE, "its TPM is quoting for somebody else");
    } else if (status != STATUS_OK) {
        answer_refusal(call, REFUSAL_NOT_READY, "this member's TPM is in trouble: ask another one");
    }
}
