/* What `nodeagent --try` does on a closed node once it is registered. */
#ifndef TCCP_NODEAGENT_UNLOCK_H
#define TCCP_NODEAGENT_UNLOCK_H

#include "nodeagent/registration/registrant.h"

/* Has init mount the host's volume with the key from this registration. Blocks, and logs a failure.
 */
bool node_volume_unlock(int init_link, uint64_t epoch_min, const struct registrant *registrant);

#endif
