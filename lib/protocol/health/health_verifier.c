/* The coordinator's side of health_message.h. */
#include "lib/protocol/health/health_message.h"

#include "lib/base/message.h"

#include "proto/health.pb-c.h"

#include <inttypes.h>
#include <string.h>

enum status health_order_make(const struct health_order *order, struct bytes *ret_bytes)
{
    Tccp__HealthOrder message = TCCP__HEALTH_ORDER__INIT;
    char *names[PROPERTY_COUNT];

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        if (order->wants[property]) {
            names[message.n_properties++] = protobuf_string(health_property_name(property));
        }
    }
    message.vm = protobuf_data(digest_view(&order->vm));
    message.generation = order->generation;
    message.registration = order->registration;
    message.properties = names;
    message.nonce = protobuf_data(digest_view(&order->nonce));
    if (!digest_is_zero(&order->profile.digest)) {
        message.profile = protobuf_data(digest_view(&order->profile.digest));
        message.profile_mac = protobuf_data(digest_view(&order->profile.mac));
    }
    return protobuf_pack(&message.base, HEALTH_ORDER_SIZE_MAX, ret_bytes);
}

void health_measurement_free(struct health_measurement *measurement)
{
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        bytes_free(&measurement->readings[i].details);
    }
}

static Tccp__HealthMeasurement *measurement_unpack(struct view document)
{
    return (Tccp__HealthMeasurement *)protobuf_unpack_strict(&tccp__health_measurement__descriptor,
                                                             document, HEALTH_MEASUREMENT_SIZE_MAX);
}

enum status health_measurement_peek(struct view bytes, struct digest *ret_vm,
                                    struct refusal *refusal)
{
    OWN(signed_message) struct signed_message parts = {{0}, {0}};
    OWN(message) Tccp__HealthMeasurement *message = NULL;

    TRY(signed_message_parse(SIGNED_HEALTH_MEASUREMENT, bytes, &parts, refusal));
    message = measurement_unpack(bytes_view(&parts.document));
    if (!message || !message_digest(message->vm, ret_vm)) {
        return refuse(refusal, REFUSAL_MALFORMED, "health measurement");
    }
    return STATUS_OK;
}

static bool boot_read(const Tccp__KernelBoot *message, struct kernel_boot *boot)
{
    boot->reset_count = message->reset_count;
    return message_digest(message->place, &boot->place) &&
           message_digest(message->constants, &boot->constants);
}

static bool details_read(Tccp__HealthReading *message, struct health_measured *reading)
{
    if (message->details.len == 0) {
        return message->details_digest.len == 0;
    }
    reading->details = protobuf_take(&message->details);
    return reading->details.size <= HEALTH_DETAILS_SIZE_MAX + VM_BOX_OVERHEAD &&
           message_digest(message->details_digest, &reading->details_digest) &&
           !digest_is_zero(&reading->details_digest);
}

static bool reading_read(Tccp__HealthReading *message, struct health_measured *reading)
{
    if (strlen(message->findings) > FINDING_NAMES_OF_NODE_LENGTH_MAX ||
        !finding_names_are_valid(message->findings) || message->cpu_percent > 100) {
        return false;
    }
    memcpy(reading->findings.text, message->findings, strlen(message->findings) + 1);
    reading->cpu_percent = message->cpu_percent;
    return details_read(message, reading) &&
           (!message->boot || boot_read(message->boot, &reading->boot)) &&
           (message->startup.len == 0 ||
            startup_measurement_parse(protobuf_view(message->startup), &reading->startup, NULL) ==
                STATUS_OK);
}

static enum status head_check(const Tccp__HealthMeasurement *message,
                              const struct health_order *order, struct refusal *refusal)
{
    if (!view_equal(protobuf_view(message->vm), digest_view(&order->vm)) ||
        !view_equal(protobuf_view(message->nonce), digest_view(&order->nonce))) {
        return refuse(refusal, REFUSAL_ORDER, "the measurement answers another order");
    }
    if (message->generation != order->generation) {
        return refuse(refusal, REFUSAL_GENERATION, "measurement of %" PRIu64 ", now %" PRIu64,
                      message->generation, order->generation);
    }
    if (message->registration != order->registration) {
        return refuse(refusal, REFUSAL_REGISTRATION, "measurement of %" PRIu64 ", now %" PRIu64,
                      message->registration, order->registration);
    }
    return STATUS_OK;
}

enum status health_measurement_check(struct view bytes, const struct health_order *order,
                                     const struct scope *scope, const struct public_key *tk_sign,
                                     struct health_measurement *ret_measurement,
                                     struct refusal *refusal)
{
    OWN(health_measurement) struct health_measurement measurement = {0};
    OWN(message) Tccp__HealthMeasurement *message = NULL;
    OWN(bytes) struct bytes document = {0};
    size_t count = 0;

    TRY(signed_message_check(SIGNED_HEALTH_MEASUREMENT, bytes, scope, tk_sign, &document, refusal));
    message = measurement_unpack(bytes_view(&document));
    if (!message) {
        return refuse(refusal, REFUSAL_MALFORMED, "health measurement");
    }
    TRY(head_check(message, order, refusal));
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const char *name = health_property_name(property);

        if (!order->wants[property]) {
            continue;
        }
        if (count == message->n_readings || strcmp(message->readings[count]->property, name) != 0) {
            return refuse(refusal, REFUSAL_ORDER, "the measurement lacks %s", name);
        }
        if (!reading_read(message->readings[count++], &measurement.readings[property])) {
            return refuse(refusal, REFUSAL_MALFORMED, "the reading of %s", name);
        }
    }
    if (count != message->n_readings) {
        return refuse(refusal, REFUSAL_ORDER, "the measurement has what was not asked for");
    }
    measurement.digest = sha256(bytes_view(&document));
    *ret_measurement = TAKE(measurement);
    return STATUS_OK;
}
