/*
 * A virtual CPU's vendor and features, as text: "GenuineIntel,abm,adx,aes". PURE.
 *
 * The features have QEMU's names, in ascending order. There is no list of known names, so the
 * features of a future QEMU or processor are compared like all others. A valid description is safe
 * to print, and cannot carry a value into an option of QEMU.
 */
#ifndef TCCP_BASE_CPU_DESCRIPTION_H
#define TCCP_BASE_CPU_DESCRIPTION_H

#include "lib/base/bytes.h"

enum {
    CPU_DESCRIPTION_SIZE_MAX = 7168, /* bytes; all names of QEMU 10 together take 4,200 */
    CPU_NAME_LENGTH_MAX = 63,
};

/* The functions below require valid descriptions. An empty one is not valid. */
bool cpu_description_is_valid(struct view description);

/* Removes the next name from `rest`, which starts as a description. The vendor comes first. The
 * result is empty after the last feature. */
struct view cpu_description_next(struct view *rest);

/* Whether `offered` has the vendor and all features of `needed`. */
bool cpu_description_covers(struct view offered, struct view needed);

#define PHRASE_CPU_VENDOR "the CPU vendor"
#define PHRASE_CPU_FEATURE "the CPU feature"
/* What is missing if it does not: "the CPU vendor AuthenticAMD", or "the CPU features aes, avx". A
 * long list ends with "and 12 more". */
struct cpu_shortfall {
    char text[145];
};
struct cpu_shortfall cpu_description_shortfall(struct view offered, struct view needed);

/* The flags for QEMU's -cpu that leave exactly `needed` of a model that has `offered`, which must
 * cover it: ",+abm,-adx". They name only features that the offering QEMU knows. */
WARN_UNUSED enum status cpu_description_flags(struct view offered, struct view needed,
                                              struct bytes *ret_flags);

#endif
