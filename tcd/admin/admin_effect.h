/* The last step of `perimeter apply` and `node revoke`: the leader works out the effect of the
 * command (tcd/admin/change/change_effect.h). It answers a preview with that effect. Otherwise it
 * proposes the command, unless the command has a consequence that the request does not accept. */
#ifndef TCCP_TCD_ADMIN_EFFECT_H
#define TCCP_TCD_ADMIN_EFFECT_H

#include "tcd/admin/admin_call.h"

/* `after` is the verified manifest that would be in force. A member counts as replicating if it has
 * confirmed the log since since_ms (time_boot_ms()). */
void admin_effect_of_documents(struct admin_call *call, struct command *command,
                               const struct manifest *after, uint64_t since_ms);
/* For previews only. No consequence holds up a revocation: the node may have been stolen. */
void admin_effect_of_revocation(struct admin_call *call, struct command *command);

#endif
