/* The key holders' challenge, which makes an endorsement request prove a recent boot. */
#ifndef TCCP_CLI_CHALLENGE_H
#define TCCP_CLI_CHALLENGE_H

#include "cli/common/cli.h"

#include "lib/perimeter/endorsement_request.h"

/* `ete challenge` */
enum exit_code ete_challenge(struct cli *cli);

/* Reads --challenge into `buffer`. *ret_challenge points there, or is empty without the option. */
enum exit_code challenge_option(const struct cli *cli, uint8_t buffer[ENDORSEMENT_CHALLENGE_SIZE],
                                struct view *ret_challenge);

#endif
