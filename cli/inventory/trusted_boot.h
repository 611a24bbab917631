/* What the boot of a server that the key holder trusts adds to an inventory. Pure. */
#ifndef TCCP_CLI_TRUSTED_BOOT_H
#define TCCP_CLI_TRUSTED_BOOT_H

#include "cli/inventory/inventory.h"

struct trusted_boot {
    struct view log;
    struct pcr_bank quoted; /* Its mask is 0 if there is only the log. */
    const char *source;
};

/* Adds the firmware, its drivers and option ROMs, and its applications. Refuses a boot in which a
 * person or a foreign program had control. */
WARN_UNUSED enum status trusted_boot_add_code(const struct trusted_boot *boot,
                                              struct inventory *inventory,
                                              struct refusal *ret_refusal);

/* Adds the keys and the state of Secure Boot. Refuses if it is off, or if the firmware is in debug
 * mode. */
WARN_UNUSED enum status trusted_boot_add_keys(const struct trusted_boot *boot,
                                              struct inventory *inventory,
                                              struct refusal *ret_refusal);

#endif
