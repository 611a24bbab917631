/* A VM's virtual TPM: its launch option, and the warnings before its keys are lost. */
#ifndef TCCP_CLI_VM_TPM_H
#define TCCP_CLI_VM_TPM_H

#include "cli/common/connect.h"

#include "lib/client/vm/vm_tpm.h"

/* Reads --vtpm and --no-vtpm. had_vtpm: the image is a backup of a VM that had one. */
enum exit_code vm_tpm_option_read(const struct cli *cli, bool had_vtpm, bool *ret_wants_vtpm);
/* Reports what stands against launching a VM with a vTPM. */
enum exit_code vm_tpm_launch_check(const struct cli *cli, struct client_session *session,
                                   bool has_persistent_disk);

#endif
