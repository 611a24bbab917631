#include "tcd/server/rotation.h"

#include "lib/attest/evidence_message.h"
#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/transport/timer.h"
#include "tcd/admin/change_check.h"
#include "tcd/admin/rotation_check.h"
#include "tcd/server/api_server.h"
#include "tcd/server/bootstrap.h"
#include "tcd/server/survivor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

void rotation_free(struct rotation *rotation)
{
    authority_free(rotation->next);
    private_key_free(rotation->recipient);
}

void rotation_answer(struct admin_call *call, Tccp__SeedRequest *seed_request, struct view sealed)
{
    Tccp__RotationReply reply = TCCP__ROTATION_REPLY__INIT;

    reply.seed_request = seed_request;
    reply.sealed = protobuf_data(sealed);
    admin_answer(call, &reply.base);
}

static enum status document_replace(struct bytes *place, const Tccp__SignedDocument *document)
{
    bytes_free(place);
    return document ? protobuf_pack(&document->base, BUNDLE_SIZE_MAX, place) : STATUS_OK;
}

enum status rotation_documents(const struct admin_call *call, const Tccp__RotationStep *step,
                               struct in_force **ret_next, struct refusal *ret_refusal)
{
    const struct tcd *tcd = tcd_of_call(call);
    OWN(split_bundle) struct split_bundle parts = {0};
    OWN(in_force) struct in_force *next = NULL;
    struct in_force_documents documents;

    if (tcd->phase != PHASE_RUNNING || tcd->consensus.starts_again) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "%s is restarting", tcd->config.member);
    }
    TRY(split_bundle_of(bytes_view(&tcd->consensus.kept->bundle_bytes), &parts));
    TRY(document_replace(&parts.manifest, step->manifest));
    TRY(document_replace(&parts.endorsement, step->endorsement));
    documents = split_bundle_documents(&parts);
    TRY(in_force_new(&documents, &tcd->config.perimeter_id, time_wall_s(), &next, ret_refusal));
    if (next->bundle->manifest_expired) {
        return refuse(ret_refusal, REFUSAL_MANIFEST_EXPIRED, "have a new one signed");
    }
    if (!next->bundle->endorsed &&
        call->request->kind_case != TCCP__ADMIN_REQUEST__KIND_ROTATION_BEGIN) {
        *ret_refusal = next->bundle->unendorsed;
        return STATUS_REFUSED;
    }
    TRY(rotation_check_state(&tcd->admin, next->bundle->manifest, ret_refusal));
    *ret_next = TAKE(next);
    return STATUS_OK;
}

/* --- a step, which may wait for the TPM --- */

struct job {
    struct tcd *tcd;
    struct admin_call *call;
    const Tccp__RotationStep *step;
    struct in_force *documents;
    struct scope scope;
    struct authority *seed;
    struct bytes request; /* For the endorsement. */
    struct refusal refusal;
};

/* With STATUS_OK, the call has been answered already. */
static void job_end(struct job *job, enum status status)
{
    if (status != STATUS_OK) {
        survivor_answer(job->call, status, &job->refusal);
    }
    job->tcd->rotation.is_busy = false;
    in_force_release(job->documents);
    authority_free(job->seed);
    bytes_free(&job->request);
    free(job);
}

static enum status job_check(struct job *job)
{
    const struct tcd *tcd = job->tcd;
    const struct manifest *manifest;

    if (tcd->drive || registry_perimeter(tcd_registry(tcd))->closed_members.size > 0) {
        return refuse(&job->refusal, REFUSAL_WRONG_STATE,
                      "a closed member cannot change its seed: give --to with an empty one");
    }
    TRY(rotation_documents(job->call, job->step, &job->documents, &job->refusal));
    job->scope = bundle_scope(job->documents->bundle);
    manifest = job->documents->bundle->manifest;
    if (change_drops_members(tcd_registry(tcd), manifest) ||
        !manifest_member_by_name(manifest, tcd->config.member)) {
        return refuse(
            &job->refusal, REFUSAL_WRONG_STATE,
            "the manifest drops a member: do that first, with a manifest of the current epoch");
    }
    return manifest_memory_check(manifest, tcd->memory_is_locked, &job->refusal);
}

/* If `run` returns STATUS_OK, it has ended the job or will do so later. */
static void job_start(struct admin_call *call, const Tccp__RotationStep *step,
                      enum status (*run)(struct job *job))
{
    struct tcd *tcd = tcd_of_call(call);
    struct job *job;
    enum status status;

    if (tcd->rotation.is_busy) {
        admin_refuse_with(call, REFUSAL_NOT_READY,
                          "another step of a rotation is waiting for the TPM");
        return;
    }
    job = malloc(sizeof *job);
    if (!job) {
        admin_fail(call, STATUS_NO_MEMORY);
        return;
    }
    *job = (struct job){.tcd = tcd, .call = call, .step = step};
    tcd->rotation.is_busy = true;
    status = job_check(job);
    status = status == STATUS_OK ? run(job) : status;
    if (status != STATUS_OK) {
        job_end(job, status);
    }
}

static enum status job_quote(struct job *job, const struct digest *qualifying, quoter_shown done)
{
    const struct evidence_demand demand =
        appraisal_demand(&job->documents->bundle->manifest->member_policy->pcrs, NULL);

    return quoter_show(job->tcd->quoter, qualifying, &demand, done, job) == STATUS_OK
               ? STATUS_OK
               : refuse(&job->refusal, REFUSAL_NOT_READY, "the TPM is busy, or in trouble");
}

/* --- on the TPM's thread --- */

/* That thread may outlive a job when the member stops, so it has its own references. */
struct storing {
    struct job *job;
    void (*done)(struct job *job, enum status status);
    const struct custody *custody;
    struct in_force *documents;
    struct authority *seed; /* NULL: the stored one, if it is endorsed. */
    struct authority *read_back;
    struct refusal refusal;
};

static void storing_free(void *argument)
{
    struct storing *storing = argument;

    authority_cleanup(&storing->seed);
    authority_cleanup(&storing->read_back);
    in_force_release(storing->documents);
    free(storing);
}

/* Returns STATUS_NOT_FOUND if there is no seed to store. */
static enum status storing_run(void *argument, struct tpm *tpm)
{
    struct storing *storing = argument;
    const struct bundle *bundle = storing->documents->bundle;
    const struct scope scope = bundle_scope(bundle);
    OWN(authority) struct authority *found = NULL;

    TRY(custody_check_boot(bundle->manifest, tpm, &storing->refusal));
    if (!storing->seed) {
        const enum status status = custody_load(storing->custody, &scope, tpm, &found);

        TRY(status == STATUS_REFUSED || status == STATUS_MALFORMED ? STATUS_NOT_FOUND : status);
        if (!authority_is_endorsed_by(found, bundle)) {
            return STATUS_NOT_FOUND;
        }
    }
    TRY(custody_store(storing->custody, storing->seed ?: found, bundle->manifest, tpm));
    return custody_load(storing->custody, &scope, tpm, &storing->read_back);
}

static void storing_done(void *argument, struct host_report *report)
{
    struct storing *storing = argument;
    struct job *job = storing->job;

    if (report->status == STATUS_OK) {
        job->seed = TAKE(storing->read_back);
    } else if (report->status == STATUS_REFUSED) {
        job->refusal = refusal_make(REFUSAL_WRONG_STATE,
                                    "the new manifest does not allow this member's boot: %.160s",
                                    storing->refusal.detail);
    }
    storing->done(job, job->tcd->phase == PHASE_RUNNING ? report->status : STATUS_CLOSED);
}

static enum status job_store(struct job *job, void (*done)(struct job *job, enum status status))
{
    struct storing *storing = malloc(sizeof *storing);
    enum status status;

    if (!storing) {
        return STATUS_NO_MEMORY;
    }
    *storing = (struct storing){.job = job,
                                .done = done,
                                .custody = &job->tcd->custody,
                                .documents = in_force_hold(job->documents),
                                .seed = TAKE(job->seed)};
    status = host_send(job->tcd->host, &(struct host_work){storing_run, storing_free, storing},
                       storing_done, storing);
    if (status != STATUS_OK) {
        storing_free(storing);
    }
    return status;
}

/* --- making the seed --- */

static void begin_stored(struct job *job, enum status status)
{
    if (status == STATUS_OK) {
        bootstrap_answer(job->call, STATUS_OK, bytes_view(&job->request));
    }
    job_end(job, status);
}

/* The request is written first, and counts only beside a seed. Nobody sees it until both are
 * durable, because a key holder endorses only one seed for an epoch. */
static enum status begin_store(struct job *job, const struct host_evidence *evidence)
{
    TRY(bootstrap_pack_request(job->tcd, job->seed, evidence, (struct view){0}, &job->request));
    TRY(file_replace(epoch_file_of(job->tcd, job->scope.epoch, "request").path,
                     bytes_view(&job->request)));
    return job_store(job, begin_stored);
}

static void begin_quoted(void *argument, enum status status, struct host_evidence *evidence)
{
    status = status == STATUS_OK ? begin_store(argument, evidence) : status;
    if (status != STATUS_OK) {
        job_end(argument, status);
    }
}

static enum status begin(struct job *job)
{
    const struct tcd *tcd = job->tcd;
    struct digest qualifying;

    if (access(epoch_file_of(tcd, job->scope.epoch, "sealed").path, F_OK) == 0) {
        if (file_read(epoch_file_of(tcd, job->scope.epoch, "request").path,
                      ENDORSEMENT_REQUEST_SIZE_MAX, &job->request) != STATUS_OK) {
            return refuse(&job->refusal, REFUSAL_ALREADY_EXISTS,
                          "this epoch has an endorsed seed: continue with --endorsement");
        }
        begin_stored(job, STATUS_OK);
        return STATUS_OK;
    }
    TRY(bootstrap_make_seed(&job->scope, &job->seed));
    log_event(LOG_NOTICE, "seed-made", "epoch=%" PRIu64, job->scope.epoch);
    qualifying = bootstrap_qualifying(
        job->seed, manifest_member_by_name(job->documents->bundle->manifest, tcd->config.member),
        (struct view){0});
    return job_quote(job, &qualifying, begin_quoted);
}

void admin_rotation_begin(struct admin_call *call)
{
    job_start(call, call->request->rotation_begin, begin);
}

/* --- passing it on --- */

/* What the recipient quotes, and the aad of the seed that is sealed to it. */
static struct digest transfer_digest(const struct job *job, const char *member, struct view key)
{
    struct canonical canonical = canonical_begin("tccp-seed-request", &job->scope);
    const struct digest id = rotation_id(job->documents->bundle);

    canonical_digest(&canonical, &id);
    canonical_field(&canonical, view_string(member));
    canonical_field(&canonical, key);
    return canonical_hash(&canonical);
}

static struct digest own_transfer_digest(const struct job *job)
{
    uint8_t point[P256_POINT_SIZE];

    private_key_point(job->tcd->rotation.recipient, point);
    return transfer_digest(job, job->tcd->config.member, VIEW_OF_ARRAY(point));
}

static enum status share(struct job *job)
{
    const Tccp__SeedRequest *request = job->step->seed_request;
    const struct bundle *bundle = job->documents->bundle;
    const struct manifest_member *member =
        request ? manifest_member_by_name(bundle->manifest, request->member) : NULL;
    const struct digest id = rotation_id(bundle);
    OWN(secret) struct secret entropy = {0};
    OWN(bytes) struct bytes sealed = {0};
    struct appraisal appraisal;
    struct digest transfer;

    if (!digest_equal(&id, &job->tcd->keyring.prepared_rotation)) {
        return refuse(&job->refusal, REFUSAL_WRONG_STATE,
                      "this member is not prepared for these documents: run the command again");
    }
    if (!member) {
        return refuse(&job->refusal, REFUSAL_NOT_FOUND, "the new manifest has no such member");
    }
    transfer = transfer_digest(job, member->name, protobuf_view(request->recipient));
    TRY(member_request_appraise(bundle->manifest, member, request->evidence, &transfer, &appraisal,
                                &job->refusal));
    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(authority_seal_seed_for(job->tcd->rotation.next, protobuf_view(request->recipient),
                                digest_view(&transfer), secret_view(&entropy), &sealed));
    log_event(LOG_NOTICE, "seed-shared", "epoch=%" PRIu64 " with=%s", job->scope.epoch,
              member->name);
    rotation_answer(job->call, NULL, bytes_view(&sealed));
    job_end(job, STATUS_OK);
    return STATUS_OK;
}

void admin_rotation_share(struct admin_call *call)
{
    job_start(call, call->request->rotation_share, share);
}

static void prepare_quoted(void *argument, enum status status, struct host_evidence *evidence)
{
    struct job *job = argument;

    if (status == STATUS_OK) {
        const struct evidence_view view = host_evidence_view(evidence);
        Tccp__Evidence message = evidence_view_to_message(&view);
        Tccp__SeedRequest request = TCCP__SEED_REQUEST__INIT;
        uint8_t point[P256_POINT_SIZE];

        private_key_point(job->tcd->rotation.recipient, point);
        request.member = protobuf_string(job->tcd->config.member);
        request.recipient = protobuf_data(VIEW_OF_ARRAY(point));
        request.evidence = &message;
        rotation_answer(job->call, &request, (struct view){0});
    }
    job_end(job, status);
}

static enum status prepare_finish(struct job *job)
{
    struct tcd *tcd = job->tcd;
    OWN(bytes) struct bytes former_seeds = {0};

    TRY(rotation_wrap_seeds(&tcd->admin, job->documents->bundle, &former_seeds));
    TRY(file_replace(epoch_file_of(tcd, job->scope.epoch, "former").path,
                     bytes_view(&former_seeds)));
    TRY(file_replace(epoch_file_of(tcd, job->scope.epoch, "bundle").path,
                     bytes_view(&job->documents->bundle_bytes)));
    authority_cleanup(&tcd->rotation.next);
    tcd->rotation.next = TAKE(job->seed);
    tcd->keyring.prepared_rotation = rotation_id(job->documents->bundle);
    log_event(LOG_NOTICE, "rotation-prepared", "epoch=%" PRIu64, job->scope.epoch);
    rotation_answer(job->call, NULL, (struct view){0});
    return STATUS_OK;
}

static void prepare_stored(struct job *job, enum status status)
{
    if (status == STATUS_NOT_FOUND) {
        const struct digest transfer = own_transfer_digest(job);

        status = job_quote(job, &transfer, prepare_quoted);
        if (status == STATUS_OK) {
            return;
        }
    }
    job_end(job, status == STATUS_OK ? prepare_finish(job) : status);
}

static enum status prepare(struct job *job)
{
    struct rotation *rotation = &job->tcd->rotation;

    if (!rotation->recipient) {
        TRY(private_key_generate(KEY_ECDSA_P256, &rotation->recipient));
    }
    if (job->step->sealed.len > 0) {
        const struct digest transfer = own_transfer_digest(job);

        if (authority_of_sealed(&job->scope, rotation->recipient, digest_view(&transfer),
                                protobuf_view(job->step->sealed), &job->seed) != STATUS_OK ||
            !authority_is_endorsed_by(job->seed, job->documents->bundle)) {
            return refuse(
                &job->refusal, REFUSAL_WRONG_STATE,
                "the seed is not the one that this process asked for: run the command again");
        }
        (void)unlink(epoch_file_of(job->tcd, job->scope.epoch, "request").path);
    }
    job->tcd->keyring.prepared_rotation = (struct digest){{0}};
    return job_store(job, prepare_stored);
}

void admin_rotation_prepare(struct admin_call *call)
{
    job_start(call, call->request->rotation_prepare, prepare);
}
