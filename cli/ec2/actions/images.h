/* The actions on AMIs. */
#ifndef TCCP_CLI_EC2_IMAGE_ACTIONS_H
#define TCCP_CLI_EC2_IMAGE_ACTIONS_H

#include "cli/ec2/actions/call.h"

enum status ec2_describe_images(struct ec2_call *call);

#endif
