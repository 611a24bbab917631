/* What a VM's policy says about its health, in the words of options and policy files. Pure. Each
 * refuses with REFUSAL_MALFORMED and the end of a sentence. */
#ifndef TCCP_CLI_HEALTH_OPTIONS_H
#define TCCP_CLI_HEALTH_OPTIONS_H

#include "lib/protocol/vm/launch_policy.h"

/* In any case, and with '_' for '-'. */
WARN_UNUSED enum status health_property_read(struct view text, enum health_property *ret_property,
                                             struct refusal *ret_refusal);

/* Adds "PROPERTY=RESPONSE" or "PROPERTY=RESPONSE:IN-A-ROW". */
WARN_UNUSED enum status health_rule_add(struct launch_policy *policy, const char *text,
                                        struct refusal *ret_refusal);
/* Adds "PROPERTY,..." to what tokens depend on. The word "none" removes all that came before it. */
WARN_UNUSED enum status health_tokens_add(struct launch_policy *policy, const char *text,
                                          struct refusal *ret_refusal);
WARN_UNUSED enum status health_period_set(struct launch_policy *policy, const char *text,
                                          struct refusal *ret_refusal);
/* "80" or "80%". */
WARN_UNUSED enum status health_cpu_set(struct launch_policy *policy, const char *text,
                                       struct refusal *ret_refusal);

#endif
