/* What a member that starts makes of its state directory. */
#ifndef TCCP_TCD_STARTUP_H
#define TCCP_TCD_STARTUP_H

#include "tcd/server/tcd.h"

enum { STARTUP_PATH_SIZE = 512 };

/* Runs as the member that it was, where seed and log are whole and the latest; else it joins, or
 * waits for its first or its next endorsement. */
WARN_UNUSED enum status startup_go_on(struct tcd *tcd, struct refusal *ret_refusal);
/* Where its log lies. */
WARN_UNUSED enum status startup_raft_directory(const struct tcd *tcd,
                                               char ret_path[STARTUP_PATH_SIZE]);

#endif
