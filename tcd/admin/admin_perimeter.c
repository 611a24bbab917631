/* `perimeter apply`: signed documents become a command, once it is sure that the coordinator lives
 * on under them. */
#include "lib/base/protobuf.h"
#include "lib/perimeter/closed_members.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_effect.h"
#include "tcd/admin/change/strict_check.h"
#include "tcd/admin/change_check.h"
#include "tcd/admin/rotation_check.h"

#include <stdlib.h>

/* As bytes of their own; the signed bytes inside stay as they came. */
struct documents {
    size_t succession_count;
    struct bytes successions[CORE_SUCCESSION_COUNT_MAX];
    struct bytes manifest, endorsement;
};

static void documents_free(struct documents *documents)
{
    for (size_t i = 0; i < documents->succession_count; i++) {
        bytes_free(&documents->successions[i]);
    }
    bytes_free(&documents->manifest);
    bytes_free(&documents->endorsement);
}

static enum status documents_of(const Tccp__PerimeterApply *request,
                                struct documents *ret_documents)
{
    if (request->n_successions > CORE_SUCCESSION_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    for (size_t i = 0; i < request->n_successions; i++) {
        TRY(protobuf_pack(&request->successions[i]->base, CORE_DOCUMENT_SIZE_MAX,
                          &ret_documents->successions[i]));
        ret_documents->succession_count++;
    }
    if (request->manifest) {
        TRY(protobuf_pack(&request->manifest->base, CORE_DOCUMENT_SIZE_MAX,
                          &ret_documents->manifest));
    }
    if (request->endorsement) {
        TRY(protobuf_pack(&request->endorsement->base, CORE_DOCUMENT_SIZE_MAX,
                          &ret_documents->endorsement));
    }
    return STATUS_OK;
}

/* What would be in force. Every member verifies it again when it applies it. */
static enum status in_force_after(const struct admin *admin, const struct documents *documents,
                                  struct in_force **ret_in_force, struct refusal *ret_refusal)
{
    const struct perimeter *perimeter = registry_perimeter(admin_registry(admin));
    struct bytes successions[2 * CORE_SUCCESSION_COUNT_MAX];
    OWN(in_force) struct in_force *in_force = NULL;
    size_t count = 0;

    for (unsigned i = 0; i < perimeter->succession_count; i++) {
        successions[count++] = perimeter->successions[i];
    }
    for (size_t i = 0; i < documents->succession_count; i++) {
        successions[count++] = documents->successions[i];
    }
    TRY(in_force_new(
        &(struct in_force_documents){
            .root = bytes_view(&perimeter->root),
            .successions = successions,
            .succession_count = count,
            .manifest =
                bytes_view(documents->manifest.size ? &documents->manifest : &perimeter->manifest),
            .endorsement = bytes_view(documents->endorsement.size ? &documents->endorsement
                                                                  : &perimeter->endorsement),
        },
        &admin->perimeter_id, time_wall_s(), &in_force, ret_refusal));
    if (in_force->bundle->manifest_expired) {
        return refuse(ret_refusal, REFUSAL_MANIFEST_EXPIRED, "it would be in force expired");
    }
    *ret_in_force = TAKE(in_force);
    return STATUS_OK;
}

/* A change on its way from the request to its proposal. */
struct application {
    struct admin_call *call;
    struct documents documents;
    struct in_force *after;
    struct bytes former_seeds; /* if it begins an epoch */
    uint64_t since_ms;         /* a member counts if it has confirmed the log since then */
};

static void application_free(struct application *application)
{
    documents_free(&application->documents);
    in_force_release(application->after);
    bytes_free(&application->former_seeds);
    free(application);
}
DEFINE_OWN_POINTER(application, application_free)

static void application_conclude(const struct application *application)
{
    const struct documents *documents = &application->documents;
    struct command command = {
        .kind = documents->succession_count ? COMMAND_SUCCESSION_APPLIED
                : documents->manifest.size  ? COMMAND_MANIFEST_APPLIED
                                            : COMMAND_ENDORSEMENT_APPLIED,
    };

    command.manifest_applied.succession_count = (unsigned)documents->succession_count;
    for (size_t i = 0; i < documents->succession_count; i++) {
        command.manifest_applied.successions[i] = bytes_view(&documents->successions[i]);
    }
    command.manifest_applied.manifest = bytes_view(&documents->manifest);
    command.manifest_applied.endorsement = bytes_view(&documents->endorsement);
    command.manifest_applied.former_seeds = bytes_view(&application->former_seeds);
    command.manifest_applied.closed_members =
        protobuf_view(application->call->request->perimeter_apply->closed_members);
    command.manifest_applied.strict =
        protobuf_view(application->call->request->perimeter_apply->strict);
    admin_effect_of_documents(application->call, &command, application->after->bundle->manifest,
                              application->since_ms);
}

/* --- which members replicate --- */

static void roll_called(void *argument, enum status status)
{
    OWN(application) struct application *application = argument;

    if (status == STATUS_OK) {
        application_conclude(application);
    } else {
        admin_fail(application->call, status);
    }
}

/* A member that died a moment ago still looks alive. So before one is dropped, the others have to
 * be heard again. Takes the application. */
static void application_call_roll(struct application *application)
{
    const struct admin *admin = application->call->session->admin;
    enum status status = consensus_leads(admin->consensus) ? STATUS_OK : STATUS_NOT_LEADER;

    application->since_ms = time_boot_ms() - REPLICA_BEHIND_MS;
    if (status == STATUS_OK &&
        change_drops_members(admin_registry(admin), application->after->bundle->manifest)) {
        application->since_ms = time_boot_ms();
        status = replica_call_roll(admin->consensus->replica, roll_called, application);
        if (status == STATUS_OK) {
            return;
        }
    }
    roll_called(application, status);
}

/* --- what the leader itself has booted --- */

static void leader_shown(void *argument, enum status status, struct host_evidence *evidence)
{
    OWN(application) struct application *application = argument;
    struct refusal refusal = {0};

    if (status == STATUS_OK) {
        status = change_check_leader(application->call->session->admin, application->after->bundle,
                                     evidence, &refusal);
    }
    if (status == STATUS_OK) {
        application_call_roll(TAKE(application));
    } else {
        admin_refuse_or_fail(application->call, status, &refusal);
    }
}

/* Nodes appraise the members by the new policy from then on: the leader looks at itself first. */
static enum status leader_look(struct application *application, struct refusal *ret_refusal)
{
    const struct admin *admin = application->call->session->admin;
    const struct manifest_policy *policy = application->after->bundle->manifest->member_policy;
    const struct evidence_demand demand = {.pcr_mask = pcr_policy_mask(&policy->pcrs)};
    enum status status =
        quoter_show(admin->quoter, &policy->digest, &demand, leader_shown, application);

    return status == STATUS_BUSY
               ? refuse(ret_refusal, REFUSAL_RATE, "the TPM is quoting for somebody else")
               : status;
}

/* --- the request --- */

/* Once the members are closed, every manifest needs the key holders' statement that they still are.
 */
static enum status check_stays_closed(const struct application *application,
                                      struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(application->call->session->admin);
    const Tccp__PerimeterApply *request = application->call->request->perimeter_apply;

    if (request->closed_members.len == 0) {
        return request->manifest && registry_perimeter(registry)->closed_members.size > 0
                   ? refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                            "this manifest could open the members: it needs the .closed file that "
                            "`tccpctl ete sign` writes beside it")
                   : STATUS_OK;
    }
    if (registry_level(registry) < LEVEL_HOST_PROFILE) {
        return refuse(ret_refusal, REFUSAL_LEVEL,
                      "closed members need command level %d, and the perimeter is at %u",
                      LEVEL_HOST_PROFILE, registry_level(registry));
    }
    return closed_members_check(protobuf_view(request->closed_members), application->after->bundle,
                                ret_refusal);
}

static enum status check_strict(const struct application *application, struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(application->call->session->admin);
    const Tccp__PerimeterApply *request = application->call->request->perimeter_apply;
    const struct strict_change change = {
        .statement = protobuf_view(request->strict),
        .closed_members = request->closed_members.len > 0
                              ? protobuf_view(request->closed_members)
                              : bytes_view(&registry_perimeter(registry)->closed_members),
        .after = application->after->bundle,
        .has_manifest = request->manifest != NULL,
    };

    return strict_change_check(registry, &change, ret_refusal);
}

/* All but what the leader's TPM has to say. */
static enum status application_check(struct application *application, struct refusal *ret_refusal)
{
    struct documents *documents = &application->documents;
    const struct admin *admin = application->call->session->admin;

    if (!consensus_leads(admin->consensus)) {
        return STATUS_NOT_LEADER;
    }
    TRY(documents_of(application->call->request->perimeter_apply, documents));
    if (!registry_perimeter(admin_registry(admin))) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "no perimeter was adopted yet");
    }
    TRY(in_force_after(admin, documents, &application->after, ret_refusal));
    TRY(check_stays_closed(application, ret_refusal));
    TRY(check_strict(application, ret_refusal));
    TRY(change_check(admin, application->after->bundle, documents->endorsement.size > 0,
                     ret_refusal));
    if (application->after->bundle->manifest->epoch <=
        registry_scope(admin_registry(admin)).epoch) {
        return STATUS_OK;
    }
    TRY(rotation_check_state(admin, application->after->bundle->manifest, ret_refusal));
    return rotation_wrap_seeds(admin, application->after->bundle, &application->former_seeds);
}

static bool changes_member_policy(const struct application *application)
{
    const struct perimeter *perimeter =
        registry_perimeter(admin_registry(application->call->session->admin));

    return perimeter && !digest_equal(&application->after->bundle->manifest->member_policy->digest,
                                      &perimeter->member_policy);
}

void admin_perimeter_apply(struct admin_call *call)
{
    OWN(application) struct application *application = calloc(1, sizeof *application);
    struct refusal refusal = {0};
    enum status status;

    if (!application) {
        admin_fail(call, STATUS_NO_MEMORY);
        return;
    }
    application->call = call;
    status = application_check(application, &refusal);
    if (status == STATUS_OK && changes_member_policy(application)) {
        status = leader_look(application, &refusal);
        if (status == STATUS_OK) {
            (void)TAKE(application); /* leader_shown()'s */
            return;
        }
    }
    if (status == STATUS_OK) {
        application_call_roll(TAKE(application));
    } else {
        admin_refuse_or_fail(call, status, &refusal);
    }
}

void admin_closed_members_get(struct admin_call *call)
{
    const struct perimeter *perimeter = registry_perimeter(admin_registry(call->session->admin));
    Tccp__ClosedMembersReply reply = TCCP__CLOSED_MEMBERS_REPLY__INIT;

    if (perimeter) {
        reply.statement = protobuf_data(bytes_view(&perimeter->closed_members));
        reply.strict = protobuf_data(bytes_view(&perimeter->strict));
    }
    admin_answer(call, &reply.base);
}
