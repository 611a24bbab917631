#include "lib/protocol/health/health_message.h"

#include "lib/base/message.h"
#include "lib/crypto/kdf.h"

#include "proto/health.pb-c.h"

static struct digest mac_for(const char *tag, struct view box_key, const struct digest *digest)
{
    struct digest key = hkdf_extract(view_string(tag), box_key);
    struct digest mac = hmac_sha256(digest_view(&key), digest_view(digest));

    secret_wipe(&key, sizeof key);
    return mac;
}

/* ---- the order ---- */

struct digest health_profile_mac(struct view box_key, const struct digest *profile)
{
    return mac_for("tccp-health-profile", box_key, profile);
}

enum status health_order_parse(struct view bytes, struct health_order *ret_order,
                               struct refusal *refusal)
{
    OWN(message)
    Tccp__HealthOrder *message = (Tccp__HealthOrder *)protobuf_unpack_strict(
        &tccp__health_order__descriptor, bytes, HEALTH_ORDER_SIZE_MAX);
    struct health_order order = {0};

    if (!message || !message_digest(message->vm, &order.vm) ||
        !message_digest(message->nonce, &order.nonce) || message->n_properties == 0 ||
        (message->profile.len > 0 && (!message_digest(message->profile, &order.profile.digest) ||
                                      !message_digest(message->profile_mac, &order.profile.mac)))) {
        return refuse(refusal, REFUSAL_MALFORMED, "health order");
    }
    for (size_t i = 0; i < message->n_properties; i++) {
        enum health_property property;

        if (!health_property_by_name(message->properties[i], &property)) {
            return refuse(refusal, REFUSAL_MALFORMED, "health order: property %zu", i + 1);
        }
        order.wants[property] = true;
    }
    order.generation = message->generation;
    order.registration = message->registration;
    *ret_order = order;
    return STATUS_OK;
}

/* ---- the node's answer ---- */

/* A reading's message, and what that points to. */
struct packed_reading {
    Tccp__HealthReading message;
    Tccp__KernelBoot boot;
    struct finding_names findings;
    struct digest details_digest, place, constants;
    struct bytes details, startup;
};

struct packed_readings {
    struct packed_reading of[PROPERTY_COUNT];
};

static void packed_readings_free(struct packed_readings *packed)
{
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        bytes_free(&packed->of[i].details);
        bytes_free(&packed->of[i].startup);
    }
}
DEFINE_OWN_VALUE(packed_readings, packed_readings_free)

static enum status reading_pack(const struct health_reading *reading, struct view box_key,
                                const struct health_details_entropy *entropy,
                                struct packed_reading *packed)
{
    Tccp__HealthReading *message = &packed->message;

    packed->findings = finding_names_of(&reading->findings);
    message->findings = packed->findings.text;
    message->cpu_percent = reading->cpu_percent;
    if (!digest_is_zero(&reading->startup.disk)) {
        TRY(startup_measurement_build(&reading->startup, &packed->startup));
        message->startup = protobuf_data(bytes_view(&packed->startup));
    }
    if (box_key.size > 0 && reading->findings.count > 0) {
        TRY(health_details_seal(&reading->findings, box_key, entropy, &packed->details,
                                &packed->details_digest));
        message->details = protobuf_data(bytes_view(&packed->details));
        message->details_digest = protobuf_data(digest_view(&packed->details_digest));
    }
    /* A kernel has few places to choose from: its digest alone would tell which it took. */
    if (box_key.size > 0 && !digest_is_zero(&reading->boot.constants)) {
        packed->place = mac_for("tccp-health-boot", box_key, &reading->boot.place);
        packed->constants = mac_for("tccp-health-boot", box_key, &reading->boot.constants);
        tccp__kernel_boot__init(&packed->boot);
        packed->boot.reset_count = reading->boot.reset_count;
        packed->boot.place = protobuf_data(digest_view(&packed->place));
        packed->boot.constants = protobuf_data(digest_view(&packed->constants));
        message->boot = &packed->boot;
    }
    return STATUS_OK;
}

enum status health_measurement_make(const struct health_order *order,
                                    const struct health_reading readings[PROPERTY_COUNT],
                                    struct view box_key, const struct health_entropy *entropy,
                                    const struct scope *scope, const struct signer *tk_sign,
                                    struct bytes *ret_bytes)
{
    Tccp__HealthMeasurement message = TCCP__HEALTH_MEASUREMENT__INIT;
    Tccp__HealthReading *pointers[PROPERTY_COUNT];
    OWN(packed_readings) struct packed_readings packed = {0};
    OWN(bytes) struct bytes document = {0};

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        struct packed_reading *one = &packed.of[property];

        if (order->wants[property]) {
            tccp__health_reading__init(&one->message);
            one->message.property = protobuf_string(health_property_name(property));
            TRY(reading_pack(&readings[property], box_key, &entropy->details[property], one));
            pointers[message.n_readings++] = &one->message;
        }
    }
    message.vm = protobuf_data(digest_view(&order->vm));
    message.generation = order->generation;
    message.registration = order->registration;
    message.nonce = protobuf_data(digest_view(&order->nonce));
    message.readings = pointers;
    TRY(protobuf_pack(&message.base, HEALTH_MEASUREMENT_SIZE_MAX, &document));
    return signed_message_make(SIGNED_HEALTH_MEASUREMENT, scope, bytes_view(&document), tk_sign,
                               ret_bytes);
}
