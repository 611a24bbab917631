/*
 * Makes a request to the key holders that tcd would not make: it has one TPM's EK and another's AK.
 *
 *     request_mix founding|renewal|recovery PERIMETER-ROOT BUNDLE MEMBER EK-TCTI AK-TCTI FILE
 *
 * FILE has a real member's request. It is replaced by the same request in the name of MEMBER, with
 * a quote that is valid under the bundle's manifest.
 */
#include "lib/attest/evidence_message.h"
#include "lib/attester/inspection.h"
#include "lib/base/message.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/recovery.h"
#include "lib/tpm/host_evidence.h"

#include <string.h>
#include <time.h>

struct mix {
    const char *ek_tcti, *ak_tcti, *path;
    const struct bundle *bundle;
    const struct manifest_member *member;
};

/* `evidence` is a part of `request`. */
static enum status quote_and_write(const struct mix *mix, const struct digest *qualifying,
                                   const ProtobufCMessage *request, Tccp__Evidence *evidence)
{
    const struct host_evidence_request asked = {
        .qualifying = *qualifying,
        .demand = appraisal_demand(&mix->bundle->manifest->member_policy->pcrs, NULL)};
    OWN(tpm_identity) struct tpm_identity of_ek = {0}, of_ak = {0};
    OWN(tpm) struct tpm *ek_tpm = NULL, *ak_tpm = NULL;
    OWN(host_evidence) struct host_evidence quoted = {0};
    OWN(bytes) struct bytes packed = {0};
    char error[INSPECTION_ERROR_SIZE];
    struct evidence_view view;

    TRY(inspection_open(&(struct inspection_source){.tcti = mix->ek_tcti}, &ek_tpm, &of_ek, error));
    tpm_close(TAKE(ek_tpm));
    TRY(inspection_open(&(struct inspection_source){.tcti = mix->ak_tcti}, &ak_tpm, &of_ak, error));
    TRY(host_evidence_collect(ak_tpm, &of_ak, &asked, &quoted));
    view = host_evidence_view(&quoted);
    view.ek_public = bytes_view(&of_ek.eks[0].public_area);
    view.ek_certificate = bytes_view(&of_ek.eks[0].certificate);
    *evidence = evidence_view_to_message(&view);
    TRY(protobuf_pack(request, ENDORSEMENT_REQUEST_SIZE_MAX, &packed));
    return file_replace(mix->path, bytes_view(&packed));
}

static enum status endorsement_mix(const struct mix *mix, struct view file, bool is_founding)
{
    static const uint8_t challenge[ENDORSEMENT_CHALLENGE_SIZE];
    const struct scope scope = bundle_scope(mix->bundle);
    OWN(message) Tccp__EndorsementRequest *real = NULL;
    Tccp__EndorsementRequest request;
    struct digest qualifying;
    Tccp__Evidence evidence;

    real = tccp__endorsement_request__unpack(NULL, file.size, file.data);
    ASSERT(real);
    request = *real;
    request.member = protobuf_string(mix->member->name);
    request.evidence = &evidence;
    request.challenge = protobuf_data(is_founding ? (struct view){0} : VIEW_OF_ARRAY(challenge));
    request.format = endorsement_request_format(protobuf_view(request.challenge));
    qualifying = endorsement_request_qualifying(&scope, protobuf_view(request.tc_sign),
                                                protobuf_view(request.tc_kem), mix->member,
                                                protobuf_view(request.challenge));
    return quote_and_write(mix, &qualifying, &request.base, &evidence);
}

static enum status recovery_mix(const struct mix *mix, struct view file)
{
    OWN(message) Tccp__RecoveryRequest *real = NULL;
    OWN(bytes) struct bytes document = {0};
    Tccp__RecoveryRequest request;
    struct digest qualifying;
    Tccp__Evidence evidence;
    struct recovery draft;

    real = tccp__recovery_request__unpack(NULL, file.size, file.data);
    ASSERT(real);
    TRY(recovery_parse(protobuf_view(real->draft), &draft, NULL));
    (void)snprintf(draft.member, sizeof draft.member, "%s", mix->member->name);
    TRY(recovery_build(&draft, &document));
    request = *real;
    request.draft = protobuf_data(bytes_view(&document));
    request.evidence = &evidence;
    qualifying = recovery_request_qualifying(&draft.scope, bytes_view(&document));
    return quote_and_write(mix, &qualifying, &request.base, &evidence);
}

static enum status run(char **argv)
{
    struct bundle_expectation expectation = {.now_s = (uint64_t)time(NULL),
                                             .tolerate_no_endorsement = true};
    struct mix mix = {.ek_tcti = argv[5], .ak_tcti = argv[6], .path = argv[7]};
    OWN(bytes) struct bytes root = {0}, documents = {0}, file = {0};
    OWN(bundle) struct bundle *bundle = NULL;

    TRY(file_read(argv[2], BUNDLE_SIZE_MAX, &root));
    TRY(file_read(argv[3], BUNDLE_SIZE_MAX, &documents));
    TRY(file_read(mix.path, ENDORSEMENT_REQUEST_SIZE_MAX, &file));
    expectation.perimeter_id = sha256(bytes_view(&root));
    TRY(bundle_check(bytes_view(&documents), &expectation, &bundle, NULL));
    mix.bundle = bundle;
    mix.member = manifest_member_by_name(bundle->manifest, argv[4]);
    ASSERT(mix.member);
    return strcmp(argv[1], "recovery") == 0
               ? recovery_mix(&mix, bytes_view(&file))
               : endorsement_mix(&mix, bytes_view(&file), strcmp(argv[1], "founding") == 0);
}

int main(int argc, char **argv)
{
    const enum status status = argc == 8 ? run(argv) : STATUS_MALFORMED;

    if (status != STATUS_OK) {
        (void)fprintf(stderr, "request_mix: %s\n", status_text(status));
    }
    return status != STATUS_OK;
}
