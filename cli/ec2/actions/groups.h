/* Security groups. */
#ifndef TCCP_CLI_EC2_GROUPS_H
#define TCCP_CLI_EC2_GROUPS_H

#include "cli/ec2/actions/call.h"

enum status ec2_create_security_group(struct ec2_call *call);
enum status ec2_delete_security_group(struct ec2_call *call);
enum status ec2_describe_security_group_rules(struct ec2_call *call);
enum status ec2_describe_security_groups(struct ec2_call *call);

enum { EC2_INSTANCE_GROUP_COUNT_MAX = 16 };

/* Finds the group that GroupId or GroupName names. */
WARN_UNUSED enum status ec2_group_read(struct ec2_call *call, const Tccp__Ec2Records *records,
                                       Tccp__Ec2Record **ret_group);
/* Adds the groups in a list of ids or names to the instance. */
WARN_UNUSED enum status ec2_groups_assign(struct ec2_call *call, const Tccp__Ec2Records *records,
                                          struct ec2_fields fields, const char *list,
                                          Tccp__Ec2Instance *instance);
/* Writes the fields of a securityGroupRuleSet's item. */
void ec2_rule_write(struct ec2_listing *listing, const Tccp__Ec2Record *record);
/* By its id or its name. */
WARN_UNUSED enum status ec2_group_find(struct ec2_call *call, const Tccp__Ec2Records *records,
                                       const char *word, Tccp__Ec2Record **ret_group);

#endif
