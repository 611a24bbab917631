/* What `nodeagent --try` does on a closed node once it is registered. */
#ifndef TCCP_NODEAGENT_UNLOCK_H
#define TCCP_NODEAGENT_UNLOCK_H

#include "nodeagent/config.h"
#include "nodeagent/registration/registrant.h"

/* Has init mount the host's volume with the key from this registration, and pins that key.
 * Blocks, and logs a failure. */
bool node_volume_unlock(int init_link, const struct nodeagent_config *config,
                        const struct registrant *registrant);

#endif
