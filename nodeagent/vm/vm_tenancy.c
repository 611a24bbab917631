#include "nodeagent/vm/vm_tenancy.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/tenancy.h"

#include <stdlib.h>

struct tenancy_errand {
    struct vms *vms; /* NULL once they are closed. The TPM's thread does not use it. */
    struct digest vm, tenant;
    bool has_had_guests;
    bool may_mix;  /* The guest will start whoever has been here before. */
    bool is_alone; /* This is the result: the PCR shows that tenant and no other. */
};

/* --- on the TPM's thread --- */

static enum status value_read(struct tpm *tpm, struct digest *ret_value)
{
    OWN(bytes) struct bytes value = {0};

    TRY(tpm_pcr_read(tpm, 1U << TENANCY_PCR, &value));
    return digest_of_view(bytes_view(&value), ret_value);
}

/* It is repeated after a failure of the TPM, so it decides only by what it has just read. */
static enum status errand_run(void *argument, struct tpm *tpm)
{
    struct tenancy_errand *errand = argument;
    const struct digest stranger = tenant_stranger(), mixed = tenancy_of(&stranger);
    const struct digest alone = tenancy_of(&errand->tenant);
    struct digest value, noise;

    TRY(value_read(tpm, &value));
    if (digest_is_zero(&value)) {
        TRY(tpm_pcr_extend(tpm, TENANCY_PCR, errand->has_had_guests ? &stranger : &errand->tenant));
        TRY(value_read(tpm, &value));
    }
    errand->is_alone = digest_equal(&value, &alone);
    if (errand->is_alone || !errand->may_mix || digest_equal(&value, &mixed)) {
        return STATUS_OK;
    }
    /* Customers' verifiers see the PCR. A random digest hides who was here first. */
    entropy_fill(noise.bytes, sizeof noise.bytes);
    return tpm_pcr_extend(tpm, TENANCY_PCR, &noise);
}

/* --- on the loop --- */

static bool is_waiting(const struct vm_entry *entry)
{
    return entry->record.state == RECORD_AWAITING_KEY && !entry->is_admitted;
}

static bool is_reserved_against(const struct vms *vms, const struct digest *tenant)
{
    const struct vm_entry *entry;
    size_t cursor = 0;

    while ((entry = table_next(&vms->table, &cursor))) {
        /* Only its notes can tell whether the guest of an earlier agent is dedicated. */
        const bool is_unknown = !entry->is_admitted && entry->guest && !entry->guest->notes;

        if (entry->record.state != RECORD_OVER && !is_waiting(entry) &&
            (entry->tenancy.is_dedicated || is_unknown) &&
            !digest_equal(&entry->tenancy.tenant, tenant)) {
            return true;
        }
    }
    return false;
}

static void errand_done(void *argument, struct host_report *report);

static void errand_send(struct vms *vms, struct tenancy_errand wanted)
{
    struct tenancy_errand *errand = malloc(sizeof *errand);

    ASSERT(errand);
    *errand = wanted;
    errand->vms = vms;
    errand->has_had_guests = vms->tenancy.has_had_guests;
    vms->tenancy.errand = errand;
    /* The host outlives the vms, so only a lack of memory could make this fail. */
    if (host_send(vms->config.host, &(struct host_work){errand_run, free, errand}, errand_done,
                  errand) != STATUS_OK) {
        ASSERT(!"an errand for the TPM");
    }
}

static void admit(struct vm_entry *entry)
{
    struct vms *vms = entry->vms;
    const struct guest_tenancy *own = &entry->tenancy;
    const struct digest stranger = tenant_stranger();
    const bool is_recorded = digest_equal(&vms->tenancy.recorded, &own->tenant) ||
                             digest_equal(&vms->tenancy.recorded, &stranger);

    if (vms->tenancy.errand) {
        return;
    }
    if (own->is_dedicated &&
        (!vms->config.records_tenants || digest_equal(&own->tenant, &stranger))) {
        entry_end(entry, RECORD_FAILED, "a dedicated VM needs a closed node and VM format %d",
                  FEATURE_DEDICATED);
    } else if (vms->config.records_tenants && is_reserved_against(vms, &own->tenant)) {
        entry_end(entry, RECORD_FAILED, "the node is reserved for dedicated VMs");
    } else if (!vms->config.records_tenants || (is_recorded && !own->is_dedicated)) {
        entry->is_admitted = true;
    } else {
        errand_send(vms, (struct tenancy_errand){.vm = entry->record.vm,
                                                 .tenant = own->tenant,
                                                 .may_mix = !own->is_dedicated});
    }
}

static void result_apply(struct vms *vms, const struct tenancy_errand *errand, enum status status)
{
    struct vm_entry *entry = table_find(&vms->table, &errand->vm);

    if (status == STATUS_OK) {
        vms->tenancy.has_had_guests = true;
        if (errand->is_alone || errand->may_mix) {
            vms->tenancy.recorded = errand->is_alone ? errand->tenant : tenant_stranger();
        }
        log_event(LOG_INFO, "tenancy-checked", "tenant=%s alone=%s",
                  hex_short(digest_view(&errand->tenant)).text, errand->is_alone ? "yes" : "no");
    }
    /* The VM may have ended meanwhile, or have got another order. */
    if (!entry || !is_waiting(entry) || !digest_equal(&entry->tenancy.tenant, &errand->tenant)) {
        return;
    }
    if (status != STATUS_OK) {
        entry_fail(entry, "the TPM's record of guests", status, NULL);
    } else if (entry->tenancy.is_dedicated && !errand->is_alone) {
        entry_end(entry, RECORD_FAILED, "the node has run other guests since it booted");
    } else if (errand->is_alone) {
        entry->is_admitted = true;
        entry_order_continue(entry);
    }
}

static void errand_done(void *argument, struct host_report *report)
{
    const struct tenancy_errand *errand = argument;
    struct vms *vms = errand->vms;
    struct vm_entry *entry;
    size_t cursor = 0;

    if (!vms) {
        return;
    }
    vms->tenancy.errand = NULL;
    if (vms->is_shutting_down) {
        return;
    }
    result_apply(vms, errand, report->status);
    while ((entry = table_next(&vms->table, &cursor))) {
        if (is_waiting(entry)) {
            admit(entry);
            entry_order_continue(entry);
        }
    }
}

static struct digest tenant_of_order(const struct launch_order *order,
                                     const struct launch_policy *policy)
{
    struct digest first_owner;

    if (!order->guest) {
        return tenant_stranger();
    }
    /* launch_order_open() has checked this key's signature, and that the VM's id follows from it.
     */
    first_owner = sha256(bytes_view(&order->guest->request.guest->owners[0].key));
    return tenant_of(&first_owner, order->guest->version, policy, launch_order_has_share(order));
}

void entry_tenancy_ordered(struct vm_entry *entry, const struct launch_order *order,
                           const struct launch_policy *policy)
{
    const struct guest_tenancy ordered = {tenant_of_order(order, policy), policy->dedicated};

    if (!entry->is_admitted || ordered.is_dedicated != entry->tenancy.is_dedicated ||
        !digest_equal(&ordered.tenant, &entry->tenancy.tenant)) {
        entry->tenancy = ordered;
        entry->is_admitted = false;
        admit(entry);
    }
}

void vms_tenancy_open(struct vms *vms)
{
    /* The earlier agent may have kept no record, and the next one may find these guests gone. */
    if (vms->config.records_tenants && vms->table.count > 0) {
        vms->tenancy.has_had_guests = true;
        errand_send(vms, (struct tenancy_errand){.tenant = tenant_stranger()});
    }
}

void vms_tenancy_close(struct vms *vms)
{
    if (vms->tenancy.errand) {
        vms->tenancy.errand->vms = NULL;
    }
}
