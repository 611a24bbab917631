/* Inside lib/tpm only: what a manufacturer left in the TPM's NV memory. */
#ifndef TCCP_TPM_NV_H
#define TCCP_TPM_NV_H

#include "lib/tpm/device.h"

/* What the indexes from `first` to `last` hold, one after the other. One that is not there, was
 * never written, or wants a password holds nothing. */
WARN_UNUSED enum status tpm_nv_read(struct tpm *tpm, TPM2_HANDLE first, TPM2_HANDLE last,
                                    struct bytes *ret_data);

#endif
