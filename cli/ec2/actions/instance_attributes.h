/* Reads and changes the attributes of one instance, and reads its console. */
#ifndef TCCP_CLI_EC2_INSTANCE_ATTRIBUTES_H
#define TCCP_CLI_EC2_INSTANCE_ATTRIBUTES_H

#include "cli/ec2/actions/call.h"

enum status ec2_describe_instance_attribute(struct ec2_call *call);
enum status ec2_get_console_output(struct ec2_call *call);
enum status ec2_modify_instance_attribute(struct ec2_call *call);
enum status ec2_modify_network_interface_attribute(struct ec2_call *call);

#endif
