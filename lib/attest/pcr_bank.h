/* Values of PCRs, SHA-256 bank, and the two operations on them (TPM 2.0 Library, Part 1, section
 * 17). */
#ifndef TCCP_ATTEST_PCR_BANK_H
#define TCCP_ATTEST_PCR_BANK_H

#include "lib/base/sha256.h"

enum {
    PCR_COUNT = 24,
    PCR_SECURE_BOOT = 7,
    PCR_IMA = 10,
    PCR_MASK_ALL = 0xffffff,
    PCR_MASK_BOOT = 0x3ff, /* 0 to 9, which the running system leaves alone */
    /* These hold only the firmware's code and its vendor's data. Some firmware extends them before
     * it has a log, so a policy may pin their values without events that lead to them. */
    PCR_MASK_VENDOR = 1 << 0 | 1 << 2 | 1 << 3 | 1 << 6,
};

struct pcr_bank {
    uint32_t mask; /* the PCRs whose value is known: bit n is PCR n */
    struct digest values[PCR_COUNT];
};

/* As after a TPM2_Startup(CLEAR): all zeroes, 17 to 22 all ones; mask is empty. */
void pcr_bank_reset(struct pcr_bank *bank);
/* The PCRs of bank->mask that have another value in `other`. */
uint32_t pcr_bank_differences(const struct pcr_bank *bank, const struct pcr_bank *other);
/* value = SHA-256(value | digest). */
void pcr_extend(struct digest *value, const struct digest *digest);
/* The pcrDigest that a quote over these PCRs holds: SHA-256 over the values, ascending. */
struct digest pcr_bank_digest(const struct pcr_bank *bank, uint32_t mask);
/* 32 bytes for each PCR of the mask, ascending, nothing else (Evidence.pcr_values). The bank's mask
 * becomes `mask`. STATUS_MALFORMED on another size or a PCR above 23. */
WARN_UNUSED enum status pcr_bank_of_view(struct view values, uint32_t mask,
                                         struct pcr_bank *ret_bank);

/* The PCRs of a mask, for people and in policies: "0-5,7"; "none". */
struct pcr_names {
    char text[64];
};
struct pcr_names pcr_names(uint32_t mask);

#endif
