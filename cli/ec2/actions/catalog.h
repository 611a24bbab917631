/* The instance types, subnets, and what is constant. */
#ifndef TCCP_CLI_EC2_CATALOG_H
#define TCCP_CLI_EC2_CATALOG_H

#include "cli/ec2/actions/call.h"

enum status ec2_describe_addresses(struct ec2_call *call);
enum status ec2_describe_availability_zones(struct ec2_call *call);
enum status ec2_describe_instance_types(struct ec2_call *call);
enum status ec2_describe_regions(struct ec2_call *call);
enum status ec2_describe_subnets(struct ec2_call *call);
enum status ec2_describe_vpc_attribute(struct ec2_call *call);
enum status ec2_describe_vpcs(struct ec2_call *call);
enum status ec2_get_caller_identity(struct ec2_call *call);

WARN_UNUSED enum status ec2_type_check(struct ec2_call *call, const char *name);

struct ec2_id ec2_subnet_id(const char *network);
/* The network for a subnet's id, or else `preferred`, or else the default one. Both may be NULL.
 * The result is "" if the perimeter has no network. */
WARN_UNUSED enum status ec2_network_choose(struct ec2_call *call, const char *subnet_id,
                                           const char *preferred, const char **ret_network);
/* How many addresses a NIC gets on this network. The networks must have been listed. */
uint32_t ec2_network_address_count(const struct ec2_call *call, const char *name);

#endif
