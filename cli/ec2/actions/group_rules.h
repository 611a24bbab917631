/* Changes to the rules of security groups. */
#ifndef TCCP_CLI_EC2_GROUP_RULES_H
#define TCCP_CLI_EC2_GROUP_RULES_H

#include "cli/ec2/actions/call.h"

enum status ec2_authorize_security_group_egress(struct ec2_call *call);
enum status ec2_authorize_security_group_ingress(struct ec2_call *call);
enum status ec2_modify_security_group_rules(struct ec2_call *call);
enum status ec2_revoke_security_group_egress(struct ec2_call *call);
enum status ec2_revoke_security_group_ingress(struct ec2_call *call);
enum status ec2_update_rule_descriptions_egress(struct ec2_call *call);
enum status ec2_update_rule_descriptions_ingress(struct ec2_call *call);

/* Commits a change to a group or to an instance's groups, whose id this is. It fails if TCCP cannot
 * enforce the result, and returns when the coordinator has the new rules of all affected VMs. */
WARN_UNUSED enum status ec2_rules_commit(struct ec2_call *call, struct ec2_change *change,
                                         struct ec2_id id);
/* Fails if TCCP cannot enforce the rules after a change of this group or instance. */
WARN_UNUSED enum status ec2_rules_check(const Tccp__Ec2Records *records, struct ec2_id id,
                                        struct ec2_error *error);

#endif
