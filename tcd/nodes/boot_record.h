/* What the state keeps of an appraised boot, and what the next appraisal goes on from. */
#ifndef TCCP_TCD_BOOT_RECORD_H
#define TCCP_TCD_BOOT_RECORD_H

#include "lib/attest/appraisal.h"
#include "tcd/core/records.h"

struct boot_counters counters_of_boot(const struct boot_state *boot);
struct appraisal_progress progress_of_boot(const struct boot_state *boot);
struct boot_state boot_of_registration(const struct registration *registration);

/* The bits of TRAITS_OF_SET that an appraisal gives a node of this perimeter. */
uint32_t appraisal_traits(const struct appraisal *appraisal, const struct digest *perimeter_id);
/* It is empty if the quote lacks that PCR, or the state cannot store it at this level. */
struct tenancy_record tenancy_of_quote(const struct pcr_bank *quoted, uint32_t level);

#endif
