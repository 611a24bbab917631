/*
 * What a request's headers say about the program that has sent it. Pure.
 *
 * Invariant: these headers need not be signed, so no permission depends on them.
 */
#ifndef TCCP_CLI_EC2_CALLER_H
#define TCCP_CLI_EC2_CALLER_H

#include "cli/ec2/wire/signature.h"

struct ec2_caller {
    bool is_terraform; /* the AWS provider of Terraform and OpenTofu */
    unsigned attempt;  /* of this request, from 1 to 9; 0 if the client does not count, or beyond */
};

struct ec2_caller ec2_caller_of(const struct ec2_request *request);

#endif
