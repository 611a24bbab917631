#include "cli/ec2/wire/caller.h"

#include <ctype.h>
#include <string.h>

#define ATTEMPT "attempt="

struct ec2_caller ec2_caller_of(const struct ec2_request *request)
{
    const char *agent = ec2_header_find(request, "user-agent") ?: "";
    const char *attempt = strstr(ec2_header_find(request, "amz-sdk-request") ?: "", ATTEMPT);
    const unsigned char *digits = (const unsigned char *)(attempt ? attempt + strlen(ATTEMPT) : "");

    return (struct ec2_caller){
        .is_terraform = strstr(agent, "terraform-provider-aws/") != NULL,
        .attempt = isdigit(digits[0]) && !isdigit(digits[1]) ? (unsigned)(digits[0] - '0') : 0};
}
