/* The tags of all kinds of resources. */
#ifndef TCCP_CLI_EC2_TAGS_H
#define TCCP_CLI_EC2_TAGS_H

#include "cli/ec2/actions/call.h"

enum status ec2_create_tags(struct ec2_call *call);
enum status ec2_delete_tags(struct ec2_call *call);
enum status ec2_describe_tags(struct ec2_call *call);

/* Fails if TagSpecification is for a resource type that is not among these. */
void ec2_tags_expect(struct ec2_call *call, const char *resource_types);
/* Gives a new record the tags that TagSpecification has for its type. */
WARN_UNUSED enum status ec2_tags_apply(struct ec2_call *call, Tccp__Ec2Record *record);
void ec2_tags_write(struct ec2_listing *listing, const Tccp__Ec2Record *record);

#endif
