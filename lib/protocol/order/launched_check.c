/* The readers of what a node reports in launched.h. */
#include "lib/protocol/order/launched.h"

#include "lib/base/message.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>

enum status startup_measurement_parse(struct view bytes,
                                      struct startup_measurement *ret_measurement,
                                      struct refusal *refusal)
{
    OWN(message)
    Tccp__StartupMeasurement *message = (Tccp__StartupMeasurement *)protobuf_unpack_strict(
        &tccp__startup_measurement__descriptor, bytes, STARTUP_MEASUREMENT_SIZE_MAX);
    struct startup_measurement measurement;

    if (!message || !message_digest(message->disk, &measurement.disk) ||
        !message_read_optional_digest(message->kernel, &measurement.kernel) ||
        !message_read_optional_digest(message->initrd, &measurement.initrd) ||
        !message_digest(message->configuration, &measurement.configuration)) {
        return refuse(refusal, REFUSAL_MALFORMED, "startup measurement");
    }
    *ret_measurement = measurement;
    return STATUS_OK;
}

static enum status read_document(struct view document, struct launched *launched,
                                 struct digest *ret_measurement, struct refusal *refusal)
{
    OWN(message)
    Tccp__Launched *message = (Tccp__Launched *)protobuf_unpack_strict(&tccp__launched__descriptor,
                                                                       document, LAUNCHED_SIZE_MAX);

    if (!message || !message_digest(message->order, &launched->order) ||
        !message_digest(message->vm, &launched->vm) ||
        !message_digest(message->proof, &launched->proof)) {
        return refuse(refusal, REFUSAL_MALFORMED, "report of a launch");
    }
    launched->generation = message->generation;
    launched->registration = message->registration;
    *ret_measurement = sha256(protobuf_view(message->measurement));
    return startup_measurement_parse(protobuf_view(message->measurement), &launched->measurement,
                                     refusal);
}

enum status launched_peek(struct view bytes, struct digest *ret_vm, struct refusal *refusal)
{
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    struct digest measurement = {{0}};
    struct launched launched = {0};

    TRY(signed_message_parse(SIGNED_LAUNCHED, bytes, &message, refusal));
    TRY(read_document(bytes_view(&message.document), &launched, &measurement, refusal));
    *ret_vm = launched.vm;
    return STATUS_OK;
}

enum status launched_check(struct view bytes, const struct launched_expectation *expectation,
                           struct launched *ret_launched, struct digest *ret_measurement,
                           struct refusal *refusal)
{
    OWN(bytes) struct bytes document = {0};
    struct launched launched = {0};
    struct digest measurement = {{0}};

    TRY(signed_message_check(SIGNED_LAUNCHED, bytes, &expectation->scope, expectation->tk_sign,
                             &document, refusal));
    TRY(read_document(bytes_view(&document), &launched, &measurement, refusal));
    if (!digest_equal(&launched.vm, &expectation->vm) ||
        !digest_equal(&launched.order, &expectation->order)) {
        return refuse(refusal, REFUSAL_ORDER, "the report is about another order");
    }
    if (launched.registration != expectation->registration) {
        return refuse(refusal, REFUSAL_REGISTRATION, "report of %" PRIu64 ", owner is %" PRIu64,
                      launched.registration, expectation->registration);
    }
    if (launched.generation != expectation->generation) {
        return refuse(refusal, REFUSAL_GENERATION, "report of %" PRIu64 ", now %" PRIu64,
                      launched.generation, expectation->generation);
    }
    if (!digest_equal(&launched.measurement.disk, &expectation->disk) ||
        !digest_equal(&launched.measurement.kernel, &expectation->kernel) ||
        !digest_equal(&launched.measurement.initrd, &expectation->initrd)) {
        return refuse(refusal, REFUSAL_IMAGE_DIGEST, "the node measured another image");
    }
    *ret_launched = launched;
    *ret_measurement = measurement;
    return STATUS_OK;
}
