/* The options and the output of the commands that verify a proof. */
#ifndef TCCP_CLI_VM_PROOF_H
#define TCCP_CLI_VM_PROOF_H

#include "cli/common/cli.h"
#include "cli/common/spec_text.h"
#include "cli/common/value.h"

#include "lib/client/vm/vm_proof.h"
#include "lib/client/vm/vm_protection.h"

enum profile_demand profile_demand_of(struct spec_text given);
enum exit_code proof_show(const struct cli *cli, const struct verified_proof *proof);

/* Sets the keys "protection" and "protection_text". `name` is the VM's. */
void protection_set(const struct cli *cli, struct value *object,
                    const struct vm_protection *protection, const char *name);
/* Prints the sentence of such an object, in the formats for people. */
void protection_print(const struct cli *cli, const struct value *object);

#endif
