/*
 * Verifies AWS Signature Version 4 in the Authorization header of a POST to "/". Pure.
 *
 * Invariant: a request passes only if its body, its Host and a recent time were signed with the
 * secret key, for this region and for EC2 or STS, or for SSM if it names a target.
 */
#ifndef TCCP_CLI_EC2_SIGNATURE_H
#define TCCP_CLI_EC2_SIGNATURE_H

#include "cli/ec2/wire/error.h"

#include "lib/base/bytes.h"

/* It names the action of a request whose body is JSON. */
#define EC2_TARGET_HEADER "x-amz-target"

enum { EC2_HEADER_COUNT_MAX = 64, EC2_CLOCK_SKEW_MAX_S = 300 };

struct ec2_request {
    size_t header_count;
    struct ec2_header {
        const char *name, *value;
    } headers[EC2_HEADER_COUNT_MAX];
    struct view body;
};

struct ec2_credentials {
    const char *access_key, *secret_key, *region;
};

/* NULL unless there is exactly one header of that name. */
const char *ec2_header_find(const struct ec2_request *request, const char *name);

WARN_UNUSED enum status ec2_signature_check(const struct ec2_request *request,
                                            const struct ec2_credentials *credentials,
                                            uint64_t time_s, struct ec2_error *error);

#endif
