/* The options and the output of the commands that verify a proof. */
#ifndef TCCP_CLI_VM_PROOF_H
#define TCCP_CLI_VM_PROOF_H

#include "cli/common/cli.h"
#include "cli/common/spec_text.h"

#include "lib/client/vm/vm_proof.h"

enum profile_demand profile_demand_of(struct spec_text given);
enum exit_code proof_show(const struct cli *cli, const struct verified_proof *proof);

#endif
