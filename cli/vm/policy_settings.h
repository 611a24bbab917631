/* An existing VM's policy, setting by setting, under the names of the options of `vm launch`. */
#ifndef TCCP_CLI_POLICY_SETTINGS_H
#define TCCP_CLI_POLICY_SETTINGS_H

#include "cli/common/output.h"
#include "cli/vm/policy_options.h"

/* Adds every setting to the object, with defaults spelled out, and fills in a column for each. */
void policy_settings_describe(const struct launch_policy *policy, struct value *object,
                              struct column ret_columns[POLICY_SETTING_COUNT]);
/* Applies --unset, --policy and the options of single settings. An option replaces its setting. */
enum exit_code policy_settings_edit(const struct cli *cli, bool is_persistent,
                                    struct launch_policy *policy);

#endif
