/* Judges from its event log whether a server's firmware can start a closed host. */
#ifndef TCCP_CLI_FIRMWARE_CHECK_H
#define TCCP_CLI_FIRMWARE_CHECK_H

#include "lib/checkup/checkup.h"
#include "lib/predict/boot_path.h"

/* `pcrs` has the TPM's values as far as they are known. The path stays empty if the log has none.
 */
void firmware_check(struct checkup *checkup, struct view log, const struct pcr_bank *pcrs,
                    struct boot_path *ret_path);

#endif
