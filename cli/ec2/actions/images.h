/*
 * The actions on AMIs. The keeper makes and removes the files of those that have a record.
 *
 * Invariant: an image is listed as long as it has a record, or a directory on this machine.
 */
#ifndef TCCP_CLI_EC2_ACTIONS_IMAGES_H
#define TCCP_CLI_EC2_ACTIONS_IMAGES_H

#include "cli/ec2/actions/call.h"

enum status ec2_create_image(struct ec2_call *call);
enum status ec2_deregister_image(struct ec2_call *call);
enum status ec2_describe_images(struct ec2_call *call);

/* Reads the parameter Owner. Returns whether it is absent, or names this account. */
bool ec2_is_among_owners(struct ec2_call *call);

#endif
