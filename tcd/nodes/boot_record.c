#include "tcd/nodes/boot_record.h"

#include "lib/protocol/vm/tenancy.h"
#include "tcd/core/codec/level.h"

struct boot_counters counters_of_boot(const struct boot_state *boot)
{
    return (struct boot_counters){
        .reset_count = boot->reset_count,
        .restart_count = boot->restart_count,
        .clock_ms = boot->clock_ms,
    };
}

struct appraisal_progress progress_of_boot(const struct boot_state *boot)
{
    return (struct appraisal_progress){
        .ima_count = boot->ima.count,
        .ima_aggregate = boot->ima.aggregate,
        .boot_pcrs = boot->boot_pcrs,
        .boot_pcr_mask = boot->boot_pcr_mask,
        .references = boot->references,
    };
}

struct boot_state boot_of_registration(const struct registration *registration)
{
    const struct appraisal_progress *progress = &registration->progress;

    return (struct boot_state){
        .reset_count = registration->boot.reset_count,
        .restart_count = registration->boot.restart_count,
        .clock_ms = registration->boot.clock_ms,
        .firmware = registration->firmware_version,
        .ima = {.count = progress->ima_count, .aggregate = progress->ima_aggregate},
        .boot_pcrs = progress->boot_pcrs,
        .boot_pcr_mask = progress->boot_pcr_mask,
        .references = progress->references,
    };
}

uint32_t appraisal_traits(const struct appraisal *appraisal, const struct digest *perimeter_id)
{
    return (uint32_t)appraisal->has_secure_boot << TRAIT_SECURE_BOOT |
           (uint32_t)digest_equal(&appraisal->host_profile, perimeter_id) << TRAIT_HOST_PROFILE;
}

struct tenancy_record tenancy_of_quote(const struct pcr_bank *quoted, uint32_t level)
{
    return level >= LEVEL_DEDICATED && (quoted->mask >> TENANCY_PCR & 1)
               ? (struct tenancy_record){true, quoted->values[TENANCY_PCR]}
               : (struct tenancy_record){0};
}
