/* The mode of tccp-disk that authenticates a snapshot and packs it for a backup. It blocks. */
#ifndef TCCP_NODEAGENT_DISK_PACK_H
#define TCCP_NODEAGENT_DISK_PACK_H

#include "nodeagent/image/pack_call.h"

/* Carries out the order on PACK_FD_CONTROL. Returns false if it cannot answer. */
bool disk_pack_run(void);

#endif
