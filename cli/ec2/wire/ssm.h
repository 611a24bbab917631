/*
 * Answers GetParameter of AWS's Systems Manager, whose protocol is JSON. Pure.
 *
 * Terraform modules look up Amazon's latest AMI there even if they are given another one.
 *
 * Invariant: the answer is never the id of an image, so nothing is launched that was not named.
 */
#ifndef TCCP_CLI_EC2_SSM_H
#define TCCP_CLI_EC2_SSM_H

#include "cli/ec2/wire/error.h"

#include "lib/base/bytes.h"

/* `target` is the request's X-Amz-Target. */
WARN_UNUSED enum status ec2_ssm_answer(const char *target, struct view body, struct writer *json,
                                       struct ec2_error *error);
/* Replaces what was written with the whole response for an error. */
void ec2_json_error(struct writer *json, const struct ec2_error *error);

#endif
