#include "cli/inventory/hardware_needs.h"

#include <stdio.h>

enum { USER_SIZE = MANIFEST_NAME_LENGTH_MAX + 32, FIRMWARE_VARIANT_COUNT_MAX = 256 };

static const struct {
    unsigned pcr;
    Tccp__InventoryKind kind;
} firmware_pcrs[] = {
    {0, INVENTORY_KIND(FIRMWARE)},
    {2, INVENTORY_KIND(DRIVERS)},
    {PCR_SECURE_BOOT, INVENTORY_KIND(SECURE_BOOT_STATE)},
};

static enum status digests_visit(const struct hardware_visitor *visitor, struct hardware_need need,
                                 const struct digest *digests, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        need.value = digest_view(&digests[i]);
        TRY(visitor->visit(visitor->context, &need));
    }
    return STATUS_OK;
}

static enum status values_visit(const struct hardware_visitor *visitor, struct hardware_need need,
                                const struct pcr_policy *policy)
{
    for (size_t i = 0; i < ARRAY_SIZE(firmware_pcrs); i++) {
        const unsigned pcr = firmware_pcrs[i].pcr;

        need.kind = firmware_pcrs[i].kind;
        TRY(digests_visit(visitor, need, policy->allowed[pcr].values, policy->allowed[pcr].count));
    }
    return STATUS_OK;
}

static enum status tpm_visit(const struct hardware_visitor *visitor, enum image_role role,
                             const char *name, const struct tpm_name *ek)
{
    char user[USER_SIZE];
    const struct hardware_need need = {
        .kind = INVENTORY_KIND(TPM), .value = tpm_name_view(ek), .roles = 1U << role, .user = user};

    (void)snprintf(user, sizeof user, "%s %s", image_role_name(role), name);
    return visitor->visit(visitor->context, &need);
}

enum status hardware_needs_of_manifest(const struct manifest *manifest,
                                       const struct hardware_visitor *visitor)
{
    const struct hardware_need ca = {.kind = INVENTORY_KIND(CA),
                                     .roles = 1U << IMAGE_MEMBER | 1U << IMAGE_NODE,
                                     .user = "the manifest"};
    const struct hardware_need firmware = {.roles = 1U << IMAGE_MEMBER,
                                           .user = "the members' policy"};

    for (size_t i = 0; i < manifest->ca_count; i++) {
        const struct digest digest = sha256(manifest->cas[i]);

        TRY(digests_visit(visitor, ca, &digest, 1));
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        TRY(tpm_visit(visitor, IMAGE_MEMBER, manifest->members[i].name,
                      &manifest->members[i].ek_name));
    }
    for (size_t i = 0; i < manifest->node_count; i++) {
        TRY(tpm_visit(visitor, IMAGE_NODE, manifest->nodes[i].name, &manifest->nodes[i].ek_name));
    }
    return values_visit(visitor, firmware, &manifest->member_policy->pcrs);
}

/* Replaces the values before a step with those that are possible after it. */
static enum status step_apply(const struct event_step *step, struct digest_set *values)
{
    OWN(digest_set) struct digest_set after = {0};

    for (size_t i = 0; i < values->count; i++) {
        if (step->optional) {
            TRY(digest_set_add(&after, &values->digests[i]));
        }
        for (size_t k = 0; k < step->digest_count; k++) {
            struct digest value = values->digests[i];

            pcr_extend(&value, &step->digests[k]);
            TRY(digest_set_add(&after, &value));
        }
        if (after.count > FIRMWARE_VARIANT_COUNT_MAX) {
            return STATUS_TOO_LARGE;
        }
    }
    digest_set_free(values);
    *values = TAKE(after);
    return STATUS_OK;
}

/* Whole sequences count, because known events in another order or number are another firmware. */
static enum status events_visit(const struct hardware_visitor *visitor, struct hardware_need need,
                                const struct event_sequence *events, unsigned pcr,
                                struct refusal *ret_refusal)
{
    static const struct digest zero;
    OWN(digest_set) struct digest_set values = {0};
    enum status status = digest_set_add(&values, &zero);

    for (size_t i = 0; status == STATUS_OK && i < events->step_count; i++) {
        if (events->steps[i].pcr == pcr) {
            status = step_apply(&events->steps[i], &values);
        }
    }
    if (status == STATUS_TOO_LARGE) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "%s allows more than %d sequences of events in PCR %u", need.user,
                      FIRMWARE_VARIANT_COUNT_MAX, pcr);
    }
    TRY(status);
    need.is_events = true;
    return digests_visit(visitor, need, values.digests, values.count);
}

enum status hardware_needs_of_set(const struct reference_set *set,
                                  const struct hardware_visitor *visitor,
                                  struct refusal *ret_refusal)
{
    char user[USER_SIZE];
    struct hardware_need need = {.roles = 1U << IMAGE_NODE, .user = user};

    (void)snprintf(user, sizeof user, "the reference set %s", set->name);
    TRY(values_visit(visitor, need, &set->pcrs));
    for (size_t i = 0; i < ARRAY_SIZE(firmware_pcrs); i++) {
        const unsigned pcr = firmware_pcrs[i].pcr;

        if (pcr != PCR_SECURE_BOOT && !(set->pcrs.listed >> pcr & 1)) {
            need.kind = firmware_pcrs[i].kind;
            TRY(events_visit(visitor, need, &set->events, pcr, ret_refusal));
        }
    }
    need.kind = INVENTORY_KIND(SECURE_BOOT_KEY);
    for (unsigned pin = 0; pin < SECURE_BOOT_PIN_COUNT; pin++) {
        const struct digest_set *pins = &set->secure_boot.pins[pin];

        TRY(digests_visit(visitor, need, pins->digests, pins->count));
    }
    return STATUS_OK;
}
