#include "lib/perimeter/bundle.h"

#include "lib/base/message.h"

#include <inttypes.h>
#include <stdlib.h>

void bundle_free(struct bundle *bundle)
{
    if (bundle->manifest) {
        manifest_free(bundle->manifest);
    }
    free(bundle);
}

static enum status manifest_add(const Tccp__PerimeterBundle *message,
                                const struct bundle_expectation *expectation, struct bundle *bundle,
                                struct refusal *ret_refusal)
{
    const struct manifest_expectation manifest_expectation = {
        .root = &bundle->root,
        .version = expectation->memory.manifest_version,
        .epoch = expectation->memory.epoch,
        .may_be_same = true,
        .tolerate_expired = expectation->tolerate_expired_manifest,
        .now_s = expectation->now_s,
    };

    if (!message->manifest) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the bundle holds no manifest");
    }
    TRY(manifest_check(message->manifest, &manifest_expectation, &bundle->manifest, ret_refusal));
    bundle->manifest_expired = expectation->now_s > bundle->manifest->not_after_s;
    bundle->seen.manifest_version = bundle->manifest->version;
    bundle->seen.epoch = bundle->manifest->epoch;
    return STATUS_OK;
}

static enum status endorsement_read(const Tccp__PerimeterBundle *message, uint64_t now_s,
                                    struct bundle *bundle, struct refusal *ret_refusal)
{
    if (!message->endorsement) {
        return refuse(ret_refusal, REFUSAL_ENDORSEMENT_MISSING, "the bundle holds none");
    }
    TRY(endorsement_check_signed(message->endorsement, &bundle->root, &bundle->endorsement,
                                 ret_refusal));
    bundle->has_endorsement = bundle->endorsement.epoch == bundle->manifest->epoch;
    TRY(endorsement_check_dates(&bundle->endorsement, now_s, ret_refusal));
    return bundle->has_endorsement
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_EPOCH_MISMATCH,
                        "the endorsement is of epoch %" PRIu64 ", the manifest of %" PRIu64,
                        bundle->endorsement.epoch, bundle->manifest->epoch);
}

static enum status endorsement_add(const Tccp__PerimeterBundle *message,
                                   const struct bundle_expectation *expectation,
                                   struct bundle *bundle, struct refusal *ret_refusal)
{
    enum status status = endorsement_read(message, expectation->now_s, bundle, &bundle->unendorsed);

    bundle->endorsed = status == STATUS_OK;
    if (status != STATUS_REFUSED || expectation->tolerate_no_endorsement) {
        return status == STATUS_REFUSED ? STATUS_OK : status;
    }
    if (ret_refusal) {
        *ret_refusal = bundle->unendorsed;
    }
    return STATUS_REFUSED;
}

enum status bundle_check_message(const Tccp__PerimeterBundle *message,
                                 const struct bundle_expectation *expectation,
                                 struct bundle **ret_bundle, struct refusal *ret_refusal)
{
    OWN(bundle) struct bundle *bundle = calloc(1, sizeof *bundle);

    if (!bundle) {
        return STATUS_NO_MEMORY;
    }
    TRY(bundle_root_check(message, expectation, &bundle->root, ret_refusal));
    bundle->seen.succession = bundle->root.succession;
    bundle->seen.chain = root_pin(&bundle->root);
    TRY(manifest_add(message, expectation, bundle, ret_refusal));
    TRY(perimeter_memory_check(&expectation->memory, &bundle->seen, ret_refusal));
    TRY(endorsement_add(message, expectation, bundle, ret_refusal));
    *ret_bundle = TAKE(bundle);
    return STATUS_OK;
}

enum status bundle_check(struct view bytes, const struct bundle_expectation *expectation,
                         struct bundle **ret_bundle, struct refusal *ret_refusal)
{
    OWN(message) Tccp__PerimeterBundle *message = NULL;

    TRY(bundle_read(bytes, &message, ret_refusal));
    return bundle_check_message(message, expectation, ret_bundle, ret_refusal);
}
