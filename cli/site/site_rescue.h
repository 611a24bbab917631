/*
 * Brings back a coordinator whose endorsement has expired, or that has lost its majority.
 *
 * Invariants:
 * - A recovery loses data, so only `site recover` asks for one or carries one out, after a
 * question, and never while another member is seen to run with the seed.
 * - What remains to be applied is recorded before the members are changed, so a run can be killed.
 */
#ifndef TCCP_CLI_SITE_RESCUE_H
#define TCCP_CLI_SITE_RESCUE_H

#include "cli/site/site_pass.h"

/* Returns EXIT_DONE with an unchanged pass only if the usual work can follow. */
enum exit_code site_rescue(struct site_pass *pass);

#endif
