/* What the coordinator asks a node about a VM's health, and the node's signed answer
 * (docs/internals/health-protocol.md). */
#ifndef TCCP_PROTOCOL_HEALTH_MESSAGE_H
#define TCCP_PROTOCOL_HEALTH_MESSAGE_H

#include "lib/health/verdict.h"
#include "lib/protocol/health/health_details.h"
#include "lib/protocol/order/launched.h"

enum { HEALTH_ORDER_SIZE_MAX = 1024, HEALTH_MEASUREMENT_SIZE_MAX = 32 * 1024 };

struct health_order {
    struct digest vm;
    uint64_t generation, registration;
    bool wants[PROPERTY_COUNT]; /* at least one */
    struct digest nonce;
    struct added_profile profile;
};
WARN_UNUSED enum status health_order_make(const struct health_order *order,
                                          struct bytes *ret_bytes);
/* REFUSAL_MALFORMED. */
WARN_UNUSED enum status health_order_parse(struct view bytes, struct health_order *ret_order,
                                           struct refusal *refusal);

/* An owner's word for a profile. box_key: vm_box_key() of BOX_HEALTH. */
struct digest health_profile_mac(struct view box_key, const struct digest *profile);

/* What a node has seen of one property. What belongs to another property stays zero. */
struct health_reading {
    struct health_findings findings;
    struct startup_measurement startup; /* zeroes: not known, and a finding says why */
    struct kernel_boot boot;
    uint32_t cpu_percent; /* 0 to 100 */
};

struct health_entropy {
    struct health_details_entropy details[PROPERTY_COUNT];
};

/*
 * The answer to an order, with the readings that it wants. Subjects are sealed, and the digests of
 * a boot hidden, under box_key: vm_box_key() of BOX_HEALTH. It is empty where the node lacks the
 * VM's key; subjects and boot are left out then. entropy: fresh.
 */
WARN_UNUSED enum status health_measurement_make(
    const struct health_order *order, const struct health_reading readings[PROPERTY_COUNT],
    struct view box_key, const struct health_entropy *entropy, const struct scope *scope,
    const struct signer *tk_sign, struct bytes *ret_bytes);

/* A reading as the coordinator gets it. */
struct health_measured {
    struct finding_names findings;
    struct bytes details;         /* sealed; may be empty */
    struct digest details_digest; /* zeroes where it is */
    struct startup_measurement startup;
    struct kernel_boot boot;
    uint32_t cpu_percent;
};
struct health_measurement {
    struct digest digest; /* SHA-256 of the document */
    struct health_measured readings[PROPERTY_COUNT];
};
void health_measurement_free(struct health_measurement *measurement);
DEFINE_OWN_VALUE(health_measurement, health_measurement_free)

/* Which VM it is about, before anything is checked: for finding the order. */
WARN_UNUSED enum status health_measurement_peek(struct view bytes, struct digest *ret_vm,
                                                struct refusal *refusal);
/* tk_sign: of the order's registration. Refusals: MALFORMED, BAD_SIGNATURE; ORDER (another VM or
 * nonce, or other properties); GENERATION, REGISTRATION. */
WARN_UNUSED enum status health_measurement_check(struct view bytes,
                                                 const struct health_order *order,
                                                 const struct scope *scope,
                                                 const struct public_key *tk_sign,
                                                 struct health_measurement *ret_measurement,
                                                 struct refusal *refusal);

#endif
